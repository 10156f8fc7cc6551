mod daemons;

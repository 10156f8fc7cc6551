mod daemons;
mod sites;

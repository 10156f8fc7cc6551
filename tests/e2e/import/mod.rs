mod daemons;
mod monitors;
mod sites;

#!/bin/sh
# Reports this server's spare capacity to monitors of kind `agent`. To serve the report on port 8500:
#   socat TCP-LISTEN:8500,fork,reuseaddr EXEC:/usr/local/bin/agent.sh
# To stop getting new clients temporarily: touch /run/drain

if [ -e /run/drain ]; then
    echo drain
    exit
fi
# Report the idle CPU share, estimated from the load average, but at least 10 %.
awk -v cores="$(nproc)" '{ free = 100 - 100 * $1 / cores; printf "up %d%%\n", free < 10 ? 10 : free }' /proc/loadavg

#!/bin/sh
# Runs a check repeatedly, and sends a heartbeat to every node whenever the check passes. For a `push` monitor.
#
#   NODES="HOST:PORT ..." sh heartbeat.sh DIRECTORY ENDPOINT COMMAND...
#
# DIRECTORY comes from `gslbctl token add --out`. LIMIT is the time limit of the check, and PAUSE is the time between
# two checks. Both are in seconds, and their sum must be less than the monitor's `interval`.
set -u
: "${NODES:?set NODES to the API addresses of the nodes}" "${3:?pass DIRECTORY, ENDPOINT and COMMAND}"
directory=$1 endpoint=$2
shift 2
token=$(cat "$directory/token") || exit 1

while :; do
    if timeout -s KILL "${LIMIT:-2}" "$@" >/dev/null; then
        for node in $NODES; do
            # In the background, a dead node delays no heartbeat. The pipe keeps the token out of the process list.
            printf 'authorization: Bearer %s' "$token" |
                curl --silent --show-error --fail --max-time 5 --output /dev/null --request POST --header @- \
                    --cacert "$directory/ca.pem" "https://$node/v1/pulses/$endpoint" &
        done
    else
        echo "the check of $endpoint failed with status $?" >&2
    fi
    sleep "${PAUSE:-2}"
done

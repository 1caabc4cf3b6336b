#!/bin/sh
# Runs a command, in place of the entry point of Bitnami's image.
exec "$@"

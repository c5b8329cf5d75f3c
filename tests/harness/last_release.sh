# shellcheck shell=bash disable=SC2034
# The release that tests build, run and upgrade from. LAST in releases.py is the same version.
last_release=0.6
last_release_commit=af68fc4c

# shellcheck shell=sh disable=SC2034,SC2154
# `install --balancer`: HAProxy and keepalived on the cluster's own hosts.

check_balancer() { :; }
install_balancer() { :; }

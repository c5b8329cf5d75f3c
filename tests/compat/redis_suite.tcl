# Runs one unit of Redis's test suite against a running server. redis_suite.py starts this script in Redis's source
# directory, with these arguments: port, unit, denied tags, and the patterns of the tests to skip.
#
# Each result is one line on standard output: "@", the status, the name of the test and a message, separated by tabs.

set skip_patterns [lassign $argv server_port unit_name denied_tags]

# The suite's main program defines its helpers and then starts its own test runner. Only the helpers are needed.
set main_file [open tests/test_helper.tcl]
set main_text [read $main_file]
close $main_file
eval [string range $main_text 0 [string first "\n# parse arguments" $main_text]]

set ::external 1
set ::port $server_port
set ::denytags $denied_tags
set ::durable 1
set ::no_latency 1
set ::ignoreencoding 1
set ::ignoredigest 1
set ::test_server_fd stdout
fconfigure stdout -buffering line -encoding utf-8

proc report {status name {message ""}} {
    puts [join [list @ $status [regsub -all {\s} $name " "] [regsub -all {\s+} [string range $message 0 600] " "]] \t]
}

# Replaces the function through which the suite reports results.
proc send_data_packet {fd status data {elapsed 0}} {
    switch $status {
        testing { report started $data }
        ok { report passed $data }
        ignore { report tagged $data }
        err {
            if {$::running_test eq ""} {
                report aborted "after '$::last_test'" $data
            } else {
                report failed $::running_test [regsub {^[^\n]*\n} $data ""]
            }
        }
    }
}

# These parameters choose how Redis stores its data. If the server lacks one, this script keeps its value instead.
set storage_parameters {^(.*-max-(ziplist|listpack|intset)-.*|list-compress-depth|stream-node-max-.*|hll-sparse-.*|tracking-table-max-keys)$}
set storage_values {}

proc storage_parameter {id verb name value} {
    set reply [::redis::send_to_server $id config [list get $name]]
    if {$reply ne ""} {
        return [expr {$verb eq "get" ? $reply : [::redis::send_to_server $id config [list set $name $value]]}]
    }
    if {$verb eq "set"} {
        dict set ::storage_values $name $value
        return OK
    }
    list $name [dict get [dict merge [list $name 128] $::storage_values] $name]
}

# Some tests of streams assume that a client blocks before the next command of another client runs. In a cluster,
# the second command can overtake the first. The wait is limited, because the command may have no reason to block.
proc let_client_block {} {
    for {set i 0} {$i < 200 && [s blocked_clients] == 0} {incr i} {
        after 10
    }
}

# Some tests publish without waiting for the reply to UNSUBSCRIBE, which in a cluster first catches up with the leader.
proc await_reply {id} {
    set timer [after 10000 {set ::has_reply 0}]
    fileevent $::redis::fd($id) readable {set ::has_reply 1}
    vwait ::has_reply
    fileevent $::redis::fd($id) readable {}
    after cancel $timer
}

rename ::redis::__dispatch__raw__ ::redis::send_to_server
proc ::redis::__dispatch__raw__ {id method argv} {
    set command [string tolower "$method [lindex $argv 0]"]
    if {[regexp {^(replicaof|slaveof|migrate) } $command]} {
        error "the test would make the server connect to another address"
    }
    # The suite sends this command before each group of tests.
    if {$command eq "function flush"} {
        return OK
    }
    if {[regexp {^config (get|set)$} $command -> verb] && [regexp $::storage_parameters [lindex $argv 1]]} {
        return [storage_parameter $id $verb [lindex $argv 1] [lindex $argv 2]]
    }
    set reply [uplevel 1 [list ::redis::send_to_server $id $method $argv]]
    if {[regexp -nocase {^xread(group)? .*block 0 } "$method $argv"] && $::redis::deferred($id)} {
        let_client_block
    }
    if {[regexp {^[ps]?unsubscribe $} $command] && $::redis::deferred($id)} {
        await_reply $id
    }
    return $reply
}

# The suite omits this unit on an external server, although only its last test needs a second server.
if {$unit_name eq "unit/pubsubshard"} {
    rename tags_acceptable suite_tags_acceptable
    proc tags_acceptable {tags error_name} {
        uplevel 1 [list suite_tags_acceptable [lsearch -all -inline -not $tags external:skip] $error_name]
    }
}

# The scripting unit runs twice, first with functions in place of scripts. Only its second run applies.
rename start_server suite_start_server
proc start_server {args} {
    if {![info exists ::is_eval] || $::is_eval} {
        uplevel 1 [list suite_start_server {*}$args]
    }
}

# A failed test can leave clients blocked, or the main client inside a transaction. That must not fail later tests.
proc clean_up_after_failure {clients_before} {
    foreach id [array names ::redis::fd] {
        if {$id ni $clients_before && "::redis::redisHandle$id" ne [srv 0 client]} {
            ::redis::redisHandle$id close
        }
    }
    reconnect
}

set running_test ""
set last_test ""
rename test suite_test
proc test {name args} {
    foreach pattern $::skip_patterns {
        if {[regexp -- $pattern $name]} {
            report skipped $name
            return
        }
    }
    set outer_test $::running_test
    set failed_before $::num_failed
    set clients_before [array names ::redis::fd]
    set ::running_test $name
    try {
        uplevel 1 [list suite_test $name {*}$args]
    } finally {
        set ::running_test $outer_test
        set ::last_test $name
    }
    if {$::num_failed > $failed_before && [llength $::servers] > 0} {
        clean_up_after_failure $clients_before
    }
}

set ::curfile tests/$unit_name.tcl
source $::curfile
report finished $unit_name

"""deploy/monitoring/ in a real Prometheus: with real nodes, and with made-up series for what takes hours or a bad disk."""
import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import urllib.parse

import yaml
from cluster import TOP, Unavailable, die_with_parent, expect, free_ports, wait_for
from job_states import kill_job
from web import Scraped, get, samples

ALERTS = pathlib.Path(TOP, "deploy/monitoring/alerts.yml")
DASHBOARD = pathlib.Path(TOP, "deploy/monitoring/dashboard.json")


def program(name):
    if shutil.which(name) is None:
        raise Unavailable("there is no " + name)
    return name


def metrics_in(text):
    return set(re.findall(r"\b(?:holdfast|process)_\w+", text))


def is_ready(port):
    with contextlib.suppress(OSError):
        return get(port, "/-/ready")[0] == 200


@contextlib.contextmanager
def prometheus(c):
    """Its port. The alerts are ours, but fire at once."""
    port, = free_ports(1)
    job = dict(job_name="holdfast", static_configs=[dict(targets=["127.0.0.1:%d" % node.http for node in c.nodes])])
    config = {"global": dict(scrape_interval="1s", evaluation_interval="1s"), "rule_files": ["alerts.yml"], "scrape_configs": [job]}
    pathlib.Path(c.dir, "alerts.yml").write_text(re.sub(r"(?m)^ +for: .*\n", "", ALERTS.read_text()))
    pathlib.Path(c.dir, "prometheus.yml").write_text(json.dumps(config))
    line = [program("prometheus"), "--config.file=prometheus.yml", "--storage.tsdb.path=series", "--log.level=error", "--web.listen-address=127.0.0.1:%d" % port]
    with subprocess.Popen(line, cwd=c.dir, preexec_fn=die_with_parent) as process:
        try:
            wait_for(lambda: is_ready(port), 60, "Prometheus to start")
            yield port
        finally:
            process.kill()


def ask(port, what, **params):
    """Nothing when it is slow to answer."""
    try:
        status, text = get(port, "/api/v1/%s?%s" % (what, urllib.parse.urlencode(params)))
    except TimeoutError:
        return {}
    expect(status == 200, "%s: %s", params, text)
    return json.loads(text)["data"]


def wait_series(port, query):
    wait_for(lambda: ask(port, "query", query=query).get("result"), 30, query)


def dashboard_queries():
    queries = [target["expr"] for panel in json.loads(DASHBOARD.read_text())["panels"] for target in panel["targets"]]
    return [re.sub(r"\$__\w+", "5m", query).replace("$job", "holdfast") for query in queries]


def test_dashboard_and_alerts_with_real_nodes_slow():
    with Scraped(expose_job_names="yes") as c, prometheus(c) as port:
        with c.nodes[0].wire(90) as w:
            w.pipeline([("SET", "k", "v"), ("GET", "k"), ("INCR", "k")])
            kill_job(w, b'a"\\\n\xff', "reason")
        for query in dashboard_queries():
            wait_series(port, query)
        missing = metrics_in(ALERTS.read_text()) - metrics_in(" ".join(samples(c.nodes[0].http)))
        expect(not missing, "alerts ask for what no node tells: %s", missing)
        wait_series(port, 'count(ALERTS{alertname="HoldfastDeadJobs",queue="a%22%5C%0A%FF"}) == 1')
        wait_series(port, 'absent(ALERTS{severity="critical",alertname!~".*Refused"})')
        for node, alert in zip(c.nodes, ("OneMoreLossStopsWrites", "NoLeader", "AllNodesDown")):
            wait_for(lambda: {r["health"] for g in ask(port, "rules").get("groups", []) for r in g["rules"]} == {"ok"}, 30, "all rules to be evaluated")
            node.kill()
            wait_series(port, 'ALERTS{alertname="Holdfast%s",alertstate="firing"}' % alert)


def test_every_alert_is_documented_and_links_to_the_runbook():
    runbook = "docs/operating/runbook.md"
    headings = re.findall(r"(?m)^## (.*)", pathlib.Path(TOP, runbook).read_text())
    links = {runbook + "#" + heading.lower().replace(" ", "-") for heading in headings}
    rules = yaml.safe_load(ALERTS.read_text())["groups"][0]["rules"]
    for rule in rules:
        expect(rule["annotations"].get("runbook") in links, "%s links to no heading of the runbook", rule["alert"])
    page = pathlib.Path(TOP, "docs/reference/alerts.md").read_text()
    listed = re.findall(r"(?m)^\| \[`(Holdfast\w+)`\]\S+ \| (\w+)", page)
    expect(listed == [(rule["alert"], rule["labels"]["severity"]) for rule in rules], "alerts.md lists %s", listed)


def voters(n, unlinked=(), silent=()):
    series = {"holdfast_leads": 1}
    for i in range(1, n + 1):
        series['holdfast_member_linked{member="%d",voter="1"}' % i] = int(i not in unlinked)
        series['holdfast_member_last_heard_seconds{member="%d"}' % i] = 60 * (i in silent)
    return series


def disk(free):
    return dict(holdfast_disk_free_bytes=free, holdfast_disk_reserve_bytes=100, holdfast_state_file_bytes=100, process_start_time_seconds=0)


def syncs(quick):
    return {'holdfast_sync_seconds_bucket{le="%s"}' % le: "0+%d" % n for le, n in [("0.01", quick), ("0.5", 100), ("+Inf", 100)]}


def errors(code):
    return {'holdfast_errors_total{code="%s"}' % code: "0+5", 'holdfast_commands_total{command="set"}': "0+100"}


def backups(*hours_ago):
    return {'holdfast_last_backup_timestamp_seconds{n="%d"}' % i: "%d+60" % (-3600 * h) for i, h in enumerate(hours_ago)}


def replicated(series, ready=(1, 1, 1)):
    """The same series on each of three nodes."""
    def on(node, key):
        return key[:-1] + ',instance="%s"}' % node if "{" in key else '%s{instance="%s"}' % (key, node)
    return {on(node, key): value for node, is_ready in zip("abc", ready) for key, value in {**series, "holdfast_ready": is_ready}.items()}


def backlog(jobs, age_s="0+60", **nodes):
    return replicated({'holdfast_job_backlog{queue="mail"}': jobs, 'holdfast_job_backlog_age_seconds{queue="mail"}': age_s}, **nodes)


def only_on_a_stale_node(key):
    return {key: 1, "holdfast_ready": 0, 'holdfast_ready{instance="b"}': 1}


# The one alert that fires after 90 minutes of these series; "a+b" begins at a and grows by b a minute.
CASES = [
    ("NoLeader", dict(holdfast_leader_id=0)), (None, {'holdfast_leader_id{n="1"}': 0, 'holdfast_leader_id{n="2"}': 2}),
    ("NodeDown", {'up{n="1"}': 0, 'up{n="2"}': 1}), ("NodeDown", dict(up=1, holdfast_ready=0)),
    ("ClusterMissing", dict(up="1+0x60 stale _")), ("ClusterMissing", dict(up="0+0x60 stale _")), (None, dict(up="1+0x60 stale _x5 1+0")),
    ("NodeMissing", {**voters(3), 'up{n="1"}': 1, 'up{n="2"}': 1}), (None, {**voters(3), 'up{n="1"}': 1, 'up{n="2"}': 1, 'up{n="3"}': 1}),
    ("NodeRestartsOften", dict(process_start_time_seconds="0+60")), (None, dict(process_start_time_seconds="0+0x85 5000+0")),
    (None, voters(1)), (None, voters(3)), (None, voters(5, unlinked=[2])),
    ("OneMoreLossStopsWrites", voters(2)), ("OneMoreLossStopsWrites", voters(5, unlinked=[2], silent=[3])),
    ("OneMoreLossStopsWrites", {**voters(3), 'holdfast_info{node="2"}': 1, "holdfast_healing": 1}),
    ("OneMoreLossStopsWrites", {**voters(3), 'holdfast_info{node="2"}': 1, "holdfast_ready": "1+0x86 0+0"}),
    ("LeaderChangesOften", dict(holdfast_leader_changes_total="0+1")), (None, dict(holdfast_leader_changes_total=50)),
    ("StatesSplit", dict(holdfast_states_split=1)), ("DiskFull", dict(holdfast_disk_reserve=0)),
    ("DiskFillsUp", disk(250)), ("DiskFillsUp", disk("20000-100")), (None, disk("20000-1")),
    ("SyncIsSlow", syncs(90)), (None, syncs(100)),
    ("NodeLags", dict(holdfast_behind_entries=20000)), (None, dict(holdfast_behind_entries=20)),
    ("RequestsRefused", errors("OVERLOADED")), (None, errors("WRONGTYPE")),
    ("ClientsRefused", dict(holdfast_rejected_connections_total="0+1")),
    ("NearItsLimits", dict(holdfast_clients=95, holdfast_max_clients=100)),
    ("NearItsLimits", dict(process_open_fds=95, process_max_fds=100, holdfast_max_clients=100)),
    (None, dict(process_open_fds=95, process_max_fds=100)),
    ("ClusterLimitNear", replicated({'holdfast_limit_used{limit="users"}': 80, 'holdfast_limit_max{limit="users"}': 100})),
    (None, replicated({'holdfast_limit_used{limit="users"}': 79, 'holdfast_limit_max{limit="users"}': 100})),
    ("CertificateEnds", dict(holdfast_tls_expires_timestamp_seconds=13 * 86400)),
    (None, dict(holdfast_tls_expires_timestamp_seconds=15 * 86400)), (None, dict(holdfast_tls_expires_timestamp_seconds=0)),
    ("BackupTooOld", backups(27, 90)), (None, backups(20, 90)),
    ("JobBacklogGrows", backlog("0+10")), ("JobBacklogGrows", backlog(5)), (None, backlog("9000-10")), (None, backlog("0+10", 30)),
    (None, {**backlog(0, 0), 'holdfast_jobs{queue="mail",state="waiting"}': "0+10"}),  # Paused.
    (None, backlog("0+0x80 500-1", "0+0x80 5000+60")),  # Resumed, and shrinking.
    ("NodeDown", {**backlog(5, ready=[0]), 'holdfast_ready{instance="b"}': 1}),
    ("DeadJobs", replicated({'holdfast_jobs{state="dead"}': 2})), (None, replicated({'holdfast_jobs{state="done"}': 2, 'holdfast_jobs{state="dead"}': 0})),
    ("WorkflowStopped", replicated({'holdfast_workflows{state="stopped"}': 1})), (None, replicated({'holdfast_workflows{state="idle"}': 1})),
    ("WorkflowFailed", replicated({'holdfast_workflows{state="failed"}': "3+0x80 2 3+0"})),  # After a removal.
    (None, replicated({'holdfast_workflows{state="failed"}': "0+0x70 1+0"})),  # It failed 20 minutes ago.
    (None, {**replicated({'holdfast_workflows{state="failed"}': 5}), 'holdfast_workflows{state="failed",instance="a"}': "0+0x85 5+0"}),  # A node has caught up.
    ("ScheduleBlocked", replicated(dict(holdfast_schedules_blocked=1))), (None, replicated(dict(holdfast_schedules_blocked=0))),
    ("ScheduleOverdue", replicated({'holdfast_schedules_overdue{schedule="nightly"}': 1})), ("ScheduleOverdue", replicated(dict(holdfast_schedules_overdue=2))),
    (None, replicated(dict(holdfast_schedules_overdue="1+0x85 0+0"))), ("NodeDown", only_on_a_stale_node("holdfast_schedules_overdue")),
    ("QueueHasNoWorker", replicated({'holdfast_job_queues_without_worker{queue="mail"}': 1})),
    (None, replicated(dict(holdfast_job_queues_without_worker="1+0x86 0 1+0"))),  # A worker was seen two minutes ago.
    ("NodeDown", only_on_a_stale_node("holdfast_job_queues_without_worker")),
    ("NodeDown", only_on_a_stale_node('holdfast_jobs{state="dead"}')), ("NodeDown", only_on_a_stale_node('holdfast_workflows{state="stopped"}')),
]


def made_up(job, key, values):
    name, _, labels = key.rstrip("}").partition("{")
    instance = "" if "instance=" in labels else 'instance="a",'
    return dict(series='%s{job="%s",%s%s}' % (name, job, instance, labels), values=("%d+0x90" if isinstance(values, int) else "%sx90") % values)


def promtool_test():
    """Each case is a cluster, and none may sway another."""
    jobs = {"holdfast-%d" % i: case for i, case in enumerate(CASES)}
    given = [made_up(job, *s) for job, (_, series) in jobs.items() for s in series.items()]
    firing = [dict(labels='{alertname="Holdfast%s",job="%s"}' % (alert, job), value=1) for job, (alert, _) in jobs.items() if alert]
    check = dict(expr='count by (alertname, job) (ALERTS{alertstate="firing"})', eval_time="90m", exp_samples=firing)
    return dict(interval="1m", input_series=given, promql_expr_test=[check])


def promtool_test_without_targets():
    check = dict(expr='ALERTS{alertstate="firing"}', eval_time="5m",
                 exp_samples=[dict(labels='ALERTS{alertname="HoldfastClusterMissing",alertstate="firing",severity="critical"}', value=1)])
    return dict(interval="1m", input_series=[made_up("postgres", "up", 1)], promql_expr_test=[check])


def expect_rules_pass(*tests):
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as f:
        json.dump(dict(rule_files=[str(ALERTS)], evaluation_interval="1m", tests=tests), f)
        f.flush()
        done = subprocess.run([program("promtool"), "test", "rules", f.name], capture_output=True, text=True)
    expect(done.returncode == 0, "%s", done.stdout + done.stderr)


def test_alerts_fire_when_they_should_and_only_then():
    expect_rules_pass(promtool_test(), promtool_test_without_targets())


def test_alerts_on_limits_name_the_largest_holder():
    series = replicated({'holdfast_limit_used{limit="sessions"}': 90, 'holdfast_limit_max{limit="sessions"}': 100,
                         'holdfast_limit_held{limit="sessions",user="a"}': 89, 'holdfast_limit_held{limit="sessions",user="b"}': 1,
                         'holdfast_limit_held{limit="connections",user="c"}': 90})
    series.update(holdfast_clients=90, holdfast_max_clients=100)

    def fires(alert, labels, summary, section):
        return dict(eval_time="10m", alertname=alert, exp_alerts=[dict(
            exp_labels=dict(labels, job="holdfast", severity="warning"),
            exp_annotations=dict(summary=summary, runbook="docs/operating/runbook.md#" + section))])

    expect_rules_pass(dict(interval="1m", input_series=[made_up("holdfast", *s) for s in series.items()], alert_rule_test=[
        fires("HoldfastClusterLimitNear", dict(limit="sessions"),
              "holdfast uses 90% of its limit on sessions. The user a holds most.", "a-limit-is-nearly-reached"),
        fires("HoldfastNearItsLimits", dict(instance="a"),
              "a uses 90% of its connection or open-file limit. The user c holds most connections.", "too-many-connections")]))

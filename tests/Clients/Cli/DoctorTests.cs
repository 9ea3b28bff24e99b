using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Client;

namespace RaftCluster.Tests.Cli;

/// <summary>What the doctor finds in what nodes say.</summary>
public sealed class DoctorTests
{
    private static readonly DateTimeOffset _now = new(2026, 11, 24, 12, 0, 0, TimeSpan.Zero);

    /// <summary>what is wrong, check, severity, a part of what is said</summary>
    public static TheoryData<string, string, string, string> Ills =>
        new()
        {
            { "away", "reachable", "Warning", "no response" },
            {
                "away",
                "quorum",
                "Warning",
                "2 of 3 voters are healthy, and the quorum is 2: one more failure stops all writes"
            },
            { "wiped", "quorum", "Warning", "2 of 3 voters are healthy" },
            { "most away", "quorum", "Critical", "1 of 3 voters are healthy" },
            { "no leader", "leader", "Critical", "no reachable node is the leader" },
            { "other leader", "leader", "Warning", "does not recognize n1 as the leader; it follows n9" },
            { "diverged", "replicas", "Critical", "at revision 40 the state hashes differ" },
            { "began anew", "replicas", "Critical", "older data is still on n2, n3" },
            { "most wiped", "quorum", "Critical", "2 have empty data directories" },
            { "clock", "clock", "Warning", "the clocks of n1 and n3 are 4 s apart" },
            { "clock far", "clock", "Critical", "40 s apart" },
            { "version", "version", "Warning", "n3: 0.9.0, protocol 3" },
            { "settings", "settings", "Warning", "--election-timeout differs: 600ms at n1, n2; 900ms at n3" },
            { "disk low", "disk", "Critical", "low on space, so only writes that free space are accepted" },
            { "disk short", "disk", "Warning", "writes are rejected below" },
            { "no reserve", "disk", "Note", "--disk-reserve 0" },
            { "aside", "disk", "Note", "corrupt logs" },
            { "slow sync", "sync", "Warning", "p99 150 ms" },
            { "very slow sync", "sync", "Critical", "p99 1.5 s" },
            { "rebuilding", "rebuild", "Warning", "is being rebuilt from the others: it lost its log" },
            { "drained", "drained", "Note", "avoids becoming the leader" },
            { "behind", "lag", "Warning", "20000 entries behind" },
            { "silent", "contact", "Warning", "the leader n1 has had no contact with it for 60 s" },
            { "silent", "quorum", "Warning", "2 of 3 voters are healthy" },
            { "rolled back", "rollback", "Warning", "has seen revisions which the cluster has lost" },
            { "failed index", "indexes", "Warning", "the index t/i has failed" },
            { "bug", "errors", "Warning", "the background task 'index i of t' failed" },
            { "old bug", "errors", "Note", "(3 in all): check failed" },
            { "far", "elections", "Warning", "round-trip time to n2: median 100 ms" },
            { "for ever", "history", "Note", "grows without limit" },
            { "too much history", "history", "Warning", "exceeds that limit" },
            { "expired", "certificate", "Critical", "expired at" },
            { "CA expires", "certificate", "Warning", "its CA, CN=ca, is valid until 2026-11-26" },
            { "old CA", "certificate", "Critical", "the CA of its certificate is not in the --tls-ca of n1, n2" },
            { "no schedule", "backup", "Note", "no node is configured to take backups" },
            { "archive", "archive", "Note", "leaderless tables only as they were at 2026-11-23 12:00:00Z" },
            { "archive", "backup", "Note", "old backup files can't be deleted from s3://vault: 403" },
            { "expires", "certificate", "Warning", "10 days" },
            { "clock source", "clock source", "Note", "hpet" },
            { "no backups", "backup", "Warning", "the backups in /backups fail: no room" },
            { "archive", "archive", "Good", "reaches revision 4 and is at most 1m 20s behind" },
            { "archive behind", "archive", "Warning", "s3://vault reaches revision 4 and is at most 1m 21s behind" },
            { "archive empty", "archive", "Warning", "has been waiting for its first backup for 1m 21s" },
            { "copies", "copies", "Warning", "is incomplete" },
            { "copies on a low disk", "copies", "Warning", "does not count toward read quorums: its disk is low" },
            { "no room for snapshot", "disk", "Critical", "its disk has no space for a snapshot of 3 GiB" },
            { "copies", "copies", "Critical", "7 partitions of carts have no majority" },
            { "copies", "copies", "Note", "1 partition of carts has yet to move to its new members" },
            { "copies", "copies", "Warning", "5 rows are waiting to be sent to n1, whose replica has not been" },
            { "copies", "copies", "Warning", "the replica of n2 has not been compared with this one for 100 s" },
        };

    [Theory, MemberData(nameof(Ills))]
    public void Each_ill_is_found_with_what_to_do(string ill, string check, string severity, string said)
    {
        var findings = DoctorCommand.Examine([Patient("n1", ill), Patient("n2", ill), Patient("n3", ill)]).Findings;

        var finding = findings.First(finding =>
            finding.Check == check && finding.What.Contains(said, StringComparison.Ordinal)
        );
        Assert.Equal(severity, finding.Severity.ToString());
        if (finding.Severity > Severity.Note)
        {
            Assert.False(string.IsNullOrWhiteSpace(finding.Do), $"{finding} does not say what to do");
        }
    }

    [Theory]
    [InlineData("stalled", "silent", "disk Critical, quorum Warning")]
    [InlineData("stalled", "far", "disk Critical, quorum Warning")]
    [InlineData("slow", "far", "disk Warning")]
    public void Sick_disk_is_named_and_the_network_is_not_blamed(string health, string symptom, string found)
    {
        var sick = Patient("n2", symptom);
        var status = sick.View.Status! with { DiskHealth = health, DiskProblem = $"its disk is {health}" };

        var findings = DoctorCommand
            .Examine([
                Patient("n1", symptom),
                sick with
                {
                    View = sick.View with { Status = status },
                },
                Patient("n3", symptom),
            ])
            .Findings;

        Assert.Equal(
            found,
            string.Join(
                ", ",
                findings.Where(each => each.Severity > Severity.Good).Select(each => $"{each.Check} {each.Severity}")
            )
        );
    }

    [Theory]
    [InlineData("link", 1, "can't connect to n2: timed out")]
    [InlineData("no tokens", 2, "runs without --admin-token-file, unlike n1, n2")]
    [InlineData("option", 1, "--some differs: 1 at n1, n2; 2 at n3")]
    [InlineData("harmless", 0, "--some differs: 1 at n1, n2; 2 at n3")]
    [InlineData("second cluster", 2, "n1 and n3 both lead: n3 has started a second cluster")]
    [InlineData("deposed", 0, "n1 is the leader")]
    [InlineData("recreated", 2, "the cluster's incarnation is a, but b is expected")]
    public void Difference_between_nodes_has_its_exit_code(string fault, int exitCode, string said)
    {
        var found = DoctorCommand.Examine(
            [With("n1", ""), With("n2", ""), With("n3", fault)],
            fault == "recreated" ? "b" : "a"
        );

        Assert.Equal(exitCode, found.ExitCode);
        Assert.Contains(found.Findings, finding => finding.What.Contains(said, StringComparison.Ordinal));
        Assert.DoesNotContain(found.Findings, finding => finding is { Check: "replicas", Severity: Severity.Critical });

        ExaminedNode With(string id, string own)
        {
            var node = Patient(id, "");
            var status = node.View.Status!;
            var report = node.Report! with
            {
                Peers = own == "link" ? [new("n2", null) { LinkFailure = "timed out" }] : [],
                AdminTokenCount = own == "no tokens" ? null : 1,
                Settings = [new("some", own is "option" or "harmless" ? "2" : "1", MustMatch: fault == "option")],
                Incarnation = own == "second cluster" ? "b" : "a",
                FirstWriteAt = _now.AddDays(own == "second cluster" ? 0 : -1),
            };
            status = own is "second cluster" or "deposed" ? status with { Role = "leader", Term = 0 } : status;
            return node with { Report = report, View = node.View with { Status = status } };
        }
    }

    [Theory]
    [InlineData("a a a", "Note")]
    [InlineData("a a b", "Warning")]
    [InlineData("a b c", "")]
    [InlineData("- - -", "")]
    public void Zone_with_a_majority_warns_only_if_there_is_another(string zones, string severity)
    {
        var found = DoctorCommand.Examine([.. zones.Split(' ').Select((zone, at) => In(zone, $"n{at + 1}"))]);

        Assert.Equal(
            severity,
            string.Concat(found.Findings.Where(one => one.Check == "zones").Select(one => one.Severity))
        );
        Assert.Equal(severity == "Warning" ? 1 : 0, found.ExitCode);

        static ExaminedNode In(string zone, string id)
        {
            var node = Patient(id, "");
            var options = new Dictionary<string, string> { [zone == "-" ? "node" : "zone"] = zone };
            return node with { Report = node.Report! with { Options = options } };
        }
    }

    [Fact]
    public void Node_that_is_no_longer_a_member_is_not_to_be_started_again()
    {
        var replaced = ExaminedNode.WithoutReport(
            new(Id: null, new Uri("http://127.0.0.1:9"), Status: null, "refused")
        );

        var found = DoctorCommand.Examine([Patient("n1", ""), Patient("n2", ""), Patient("n3", ""), replaced]);

        var advice = Assert.Single(found.Findings, finding => finding.Check == "reachable").Do;
        Assert.Contains("do not start it again", advice, StringComparison.Ordinal);
    }

    [Fact]
    public void Certificate_that_leads_to_no_trusted_CA_is_a_warning()
    {
        var node = Patient("n1", "");
        var certificate = new CertificateInfo("CN=n1", _now, _now.AddDays(300)) { TrustedAuthorities = ["ca"] };

        var found = DoctorCommand.Examine([node with { Report = node.Report! with { Certificate = certificate } }]);

        Assert.Contains(found.Findings, finding => finding is { Check: "certificate", Severity: Severity.Warning });
    }

    [Theory]
    [InlineData("", "", "")]
    [InlineData("none", "", "")]
    [InlineData("production", "", "no zone is set at n1, n2, n3;TLS is not required at n1, n2, n3;tokens are not")]
    [InlineData("production", "no schedule", "no node reports a backup from the last 26 hours")]
    public void Checklist_is_advice_for_a_cluster_with_the_profile(string profile, string ill, string advice)
    {
        var found = DoctorCommand.Examine([With("n1"), With("n2"), With("n3")]);

        var said = string.Join(';', found.Findings.Where(one => one.Check == "checklist").Select(one => one.What));
        Assert.Contains(advice, said, StringComparison.Ordinal);
        Assert.Equal((0, advice is ""), (found.ExitCode, said is ""));

        ExaminedNode With(string id)
        {
            var node = Patient(id, ill);
            var options = new Dictionary<string, string> { [profile is "" ? "node" : "profile"] = profile };
            var report = node.Report! with { Options = options };
            return node with { Report = report };
        }
    }

    [Theory]
    [InlineData("most wiped", "quorum", null)]
    [InlineData("most wiped", "quorum", "its data directory was empty")]
    [InlineData("began anew", "replicas", null)]
    public void Majority_on_empty_volumes_is_told_to_mount_them_first(string ill, string check, string? rebuilding)
    {
        var empty = Patient("n3", ill);
        empty = empty with { View = empty.View with { Status = empty.View.Status! with { Rebuilding = rebuilding } } };

        var findings = DoctorCommand.Examine([Patient("n1", ill), Patient("n2", ill), empty]).Findings;

        Assert.Matches("mount the volumes.*raftctl recover", findings.Single(finding => finding.Check == check).Do);
    }

    [Theory]
    [InlineData("a", "a", "b", 1)]
    [InlineData("a", "b", "c", 0)]
    [InlineData("a", "a", "a", 0)]
    public void Zone_with_a_majority_is_a_warning_if_there_are_several(string n1, string n2, string n3, int exitCode)
    {
        Assert.Equal(exitCode, DoctorCommand.Examine([In("n1", n1), In("n2", n2), In("n3", n3)]).ExitCode);

        static ExaminedNode In(string id, string zone)
        {
            var node = Patient(id, "");
            return node with
            {
                Report = node.Report! with { Options = new Dictionary<string, string> { ["zone"] = zone } },
            };
        }
    }

    [Fact]
    public void Round_trips_of_a_former_leader_are_not_judged()
    {
        var former = Patient("n3", "") with { Report = Patient("n1", "far").Report };

        Assert.Equal(0, DoctorCommand.Examine([Patient("n1", ""), Patient("n2", ""), former]).ExitCode);
    }

    [Fact]
    public void A_cluster_that_is_well_has_nothing_but_good_findings()
    {
        var examination = DoctorCommand.Examine([Patient("n1", ""), Patient("n2", ""), Patient("n3", "")]);

        Assert.All(examination.Findings, finding => Assert.Equal(Severity.Good, finding.Severity));
        Assert.Equal(0, examination.ExitCode);
        string[] checks =
        [
            "quorum",
            "leader",
            "replicas",
            "clock",
            "version",
            "disk",
            "sync",
            "lag",
            "elections",
            "history",
            "certificate",
            "clock source",
        ];
        Assert.All(checks, check => Assert.Contains(examination.Findings, finding => finding.Check == check));
    }

    [Theory]
    [InlineData("drained", 0)]
    [InlineData("snapshot", 0)]
    [InlineData("caught up without the snapshot", 0)]
    [InlineData("away", 1)]
    [InlineData("most away", 2)]
    public void The_worst_is_the_exit_code(string ill, int code) =>
        Assert.Equal(
            code,
            DoctorCommand.Examine([Patient("n1", ill), Patient("n2", ill), Patient("n3", ill)]).ExitCode
        );

    [Fact]
    public async Task At_the_prompt_it_asks_all_nodes_and_tells_people_and_programs()
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/cluster", 200, View("n1", node.Url));
        _ = node.On("GET", "/v1/node", 200, Report("n1", "{}"));
        var (people, programs) = (new Prompt { Endpoints = node.Url }, new Prompt { Endpoints = node.Url });

        Assert.Equal(2, await people.RunAsync("doctor"));
        Assert.Contains("only writes that free space are accepted", people.Out, StringComparison.Ordinal);
        Assert.Contains("→ Run 'raftctl leader transfer'", people.Out, StringComparison.Ordinal);

        Assert.Equal(2, await programs.RunAsync("doctor", "--json"));
        using var said = JsonDocument.Parse(programs.Out);
        Assert.Equal("critical", said.RootElement.GetProperty("worst").GetString());
        Assert.Equal(2, said.RootElement.GetProperty("exitCode").GetInt32());
        Assert.Contains(
            said.RootElement.GetProperty("findings").EnumerateArray(),
            finding =>
                finding.GetProperty("check").GetString() == "disk"
                && finding.GetProperty("do").GetString()!.Contains("raftctl compact", StringComparison.Ordinal)
        );
    }

    [Fact]
    public async Task A_node_of_another_cluster_is_a_stranger_whatever_it_leads()
    {
        await using var one = await FakeNode.StartAsync();
        await using var two = await FakeNode.StartAsync();
        await using var three = await FakeNode.StartAsync();
        var members =
            $$"""[{"id":"n1","role":"voter","url":"{{one.Url}}"},{"id":"n2","role":"voter","url":"{{two.Url}}"},{"id":"n3","role":"voter","url":"{{three.Url}}"}]""";
        string Of(string id, string role, int term, string cluster, string members) =>
            $$"""
                {"id":"{{cluster}}","epoch":1,"node":"{{id}}","role":"{{role}}","leader":{"id":"{{(
                    cluster == "c" ? "n1" : id
                )}}"},"term":{{term}},"commitIndex":5,
                "appliedIndex":5,"revision":40,"stateHash":"{{cluster}}","members":{{members}}}
                """;
        _ = one.On("GET", "/v1/cluster", 200, Of("n1", "leader", 2, "c", members));
        _ = two.On("GET", "/v1/cluster", 200, Of("n2", "follower", 2, "c", members));
        _ = three.On(
            "GET",
            "/v1/cluster",
            200,
            Of("n3", "leader", 9, "other", $$"""[{"id":"n3","role":"voter","url":"{{three.Url}}"}]""")
        );
        var (doctor, status) = (
            new Prompt { Endpoints = three.Url + "," + one.Url },
            new Prompt { Endpoints = three.Url + "," + one.Url }
        );

        Assert.Equal(2, await doctor.RunAsync("doctor", "--all"));
        Assert.Contains("responds, but it belongs to another cluster, other", doctor.Out, StringComparison.Ordinal);
        Assert.Contains("2 of 3 voters are healthy, and the quorum is 2", doctor.Out, StringComparison.Ordinal);
        Assert.Contains("n1 is the leader in term 2", doctor.Out, StringComparison.Ordinal);

        Assert.Equal(ExitCodes.Ok, await status.RunAsync("status", "--json"));
        Assert.Equal("n1", JsonElement.Parse(status.Out).GetProperty("leader").GetString());
    }

    [Fact]
    public async Task Node_without_a_report_is_examined_in_part_and_none_is_critical()
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/cluster", 200, View("n1", node.Url, disk: false));
        _ = node.Problem("GET", "/v1/node", 404, "no-such-resource", "not-applied");
        Assert.Equal(0, await new Prompt { Endpoints = node.Url }.RunAsync("doctor"));

        var away = node.Url;
        await node.DisposeAsync();
        Assert.Equal(2, await new Prompt { Endpoints = away }.RunAsync("doctor"));
    }

    [Theory, InlineData("fresh", true), InlineData("drained", false)]
    public async Task Node_that_is_not_ready_is_a_note_unless_it_is_drained(string check, bool isNoted)
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/cluster", 200, View("n1", node.Url, disk: false));
        _ = node.Problem("GET", "/v1/node", 404, "no-such-resource", "not-applied");
        _ = node.On("GET", "/readyz?verbose", 503, $"[+]store ok\n[-]{check}: why\nreadyz failed\n");
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(0, await prompt.RunAsync("doctor", "--json"));
        Assert.Equal(isNoted, prompt.Out.Contains($"is not ready: {check}: why", StringComparison.Ordinal));
    }

    [Fact]
    public void Advice_for_an_incomplete_replica_names_a_quarantined_directory()
    {
        var node = Patient("n3", "copies") with { View = Patient("n3", "aside").View };

        Assert.Contains(
            DoctorCommand.Examine([node]).Findings,
            finding => finding.Do?.Contains("leaderless.damaged-", StringComparison.Ordinal) == true
        );
    }

    /// <summary>What <c>GET /v1/cluster</c> says at the only node, whose disk is low.</summary>
    internal static string View(string node, string url, bool disk = true) =>
        $$"""
            {"id":"c","epoch":1,"node":"{{node}}","role":"leader","leader":{"id":"{{node}}","url":"{{url}}"},"term":3,"commitIndex":5,
            "appliedIndex":5,"revision":40,"stateHash":"aa","members":[{"id":"{{node}}","role":"voter","url":"{{url}}"}]
            {{(
                disk
                    ? ""","disk":{"folder":"/data","total":1000,"free":10,"reserve":100,"working":5,"low":true,"log":1,"spare":1,"rows":1}"""
                    : ""
            )}}}
            """;

    /// <summary>What <c>GET /v1/node</c> says.</summary>
    internal static string Report(string node, string options) =>
        $$"""
            {"node":"{{node}}","version":"0.1.0","protocol":3,"now":"{{DateTimeOffset.UtcNow:O}}","startedAt":"{{DateTimeOffset.UtcNow:O}}",
            "sync":null,"peers":[],"history":{"oldestRevision":1,"revision":40},"certificate":null,"electionTimeoutMs":600,
            "heartbeatIntervalMs":100,"maxClockSkewMs":30000,"keepHistoryMs":86400000,"keepRevisions":null,"options":{{options}}}
            """;

    private static SnapshotInfo? SnapshotOf(string ill) =>
        ill switch
        {
            "snapshot" => new(40_000, 0, 3L << 30),
            "no room for snapshot" => new(40_000, 0, 3L << 30) { LacksRoom = true },
            "caught up without the snapshot" => new(30_000, 0, 3L << 30) { LacksRoom = true },
            _ => null,
        };

    private static ExaminedNode Patient(string id, string ill)
    {
        var url = new Uri($"http://127.0.0.1:800{id[1]}");
        var third = id == "n3";
        if ((ill == "away" && third) || (ill == "most away" && id != "n1"))
        {
            return new ExaminedNode(new NodeView(id, url, Status: null, "connection refused"), null, 0, 0);
        }

        var latency = new LatencyInfo(100, 1, 2, 3);
        var disk = new DiskInfo
        {
            Folder = "/data",
            Total = 1L << 40,
            Free = 1L << 39,
            Reserve = 1L << 30,
            Working = 1L << 20,
        };
        var status = new ClusterStatus
        {
            Node = id,
            Role = ill != "no leader" && id == "n1" ? "leader" : "follower",
            Leader = ill == "no leader" ? null : new LeaderInfo(ill == "other leader" && third ? "n9" : "n1", url),
            Term = 3,
            CommitIndex = 30_000,
            AppliedIndex = ill == "behind" && third ? 10_000 : 30_000,
            Revision = 40,
            StateHash = ill == "diverged" && third ? "bb" : "aa",
            LastIndex = (ill == "wiped" && third) || (ill == "most wiped" && id != "n1") ? 0 : 5,
            Rebuilding = ill == "rebuilding" && third ? "it lost its log" : null,
            Drained = ill == "drained" && third,
            Members =
            [
                .. new[] { "n1", "n2", "n3" }.Select(member => new MemberInfo
                {
                    Id = member,
                    Role = "voter",
                    LastContactMs = ill == "silent" && member == "n2" ? 60_000 : 10,
                    Snapshot = third && member == id ? SnapshotOf(ill) : null,
                }),
            ],
            Backup = ill switch
            {
                "no backups" when third => new BackupStatus("/backups", null, null, null, null, null, _now, "no room"),
                "archive" or "archive behind" or "archive empty" when third => new BackupStatus(
                    "s3://vault",
                    null,
                    null,
                    null,
                    null,
                    null,
                    _now,
                    null
                )
                {
                    ArchivedRevision = ill == "archive empty" ? null : 4,
                    ArchiveEverySeconds = 10,
                    ArchiveLagSeconds = ill == "archive" ? 80 : 80.5,
                    At = ill == "archive" ? _now.AddDays(-1) : null,
                    LeaderlessTables = 1,
                    RemovalError = "403",
                },
                "no schedule" => null,
                _ => new BackupStatus("/backups", "file", "full", _now, 40, 1, _now, null),
            },
            Disk = ill switch
            {
                "disk low" or "copies on a low disk" when third => disk with { Low = true, Free = 1 << 20 },
                "disk short" when third => disk with { Free = 1L << 30 },
                "no reserve" when third => disk with { Reserve = 0 },
                "aside" when third => disk with { Aside = 5 },
                _ => disk,
            },
        };
        var report = new NodeReport
        {
            Node = id,
            Version = ill == "version" && third ? "0.9.0" : "0.1.0",
            Protocol = 3,
            Copies =
                ill is "copies" or "copies on a low disk" && third
                    ? new CopiesInfo(1, 1000, [new CopyPeerInfo("n1", 5, 100_000), new("n2", 0, 100_000)])
                    {
                        Placed = [new PlacedInfo("carts", 1, false, []) { Unavailable = 7 }],
                    }
                    : null,
            Now = _now,
            FirstWriteAt = (ill, id) switch
            {
                ("began anew", "n2") => null, // It was upgraded.
                ("began anew", "n3") => _now.AddDays(-9),
                _ => _now.AddDays(-1),
            },
            LastWriteAt = ill == "began anew" && id != "n1" ? _now.AddDays(-5) : _now,
            LostPositionAt = ill == "rolled back" && third ? _now.AddHours(-1) : _now.AddDays(-2),
            FailedIndexes = ill == "failed index" ? ["t/i"] : [],
            InternalErrors =
                ill is "bug" or "old bug" && third
                    ? [new("background task 'index i of t'", "check failed", _now.AddHours(ill == "bug" ? 0 : -1), 3)]
                    : null,
            ClockSource = ill == "clock source" && third ? "hpet" : "tsc",
            Sync = ill switch
            {
                "slow sync" when third => latency with { P99Ms = 150 },
                "very slow sync" when third => latency with { P99Ms = 1500 },
                _ => latency,
            },
            Peers = id == "n1" ? [new PeerInfo("n2", ill == "far" ? new LatencyInfo(9, 100, 250, 300) : latency)] : [],
            History =
                ill == "too much history" && id == "n1"
                    ? new HistoryInfo(1, 1_000_000, _now)
                    : new HistoryInfo(1, 40, _now - TimeSpan.FromHours(2)),
            Certificate = ill switch
            {
                "expired" when third => new CertificateInfo(
                    "CN=n3",
                    _now - TimeSpan.FromDays(400),
                    _now - TimeSpan.FromDays(1)
                ),
                "expires" when third => new CertificateInfo(
                    "CN=n3",
                    _now - TimeSpan.FromDays(400),
                    _now + TimeSpan.FromDays(10)
                ),
                "CA expires" or "old CA" => new CertificateInfo($"CN={id}", _now, _now.AddDays(300))
                {
                    ChainNotAfter = _now.AddDays(ill == "old CA" ? 300 : 2),
                    FirstToExpire = "CN=ca",
                    Authority = third ? "old" : "new",
                    TrustedAuthorities = third || ill != "old CA" ? ["old", "new"] : ["new"],
                },
                _ => null,
            },
            ElectionTimeoutMs = 600,
            Settings = [new("election-timeout", ill == "settings" && third ? "900ms" : "600ms", MustMatch: true)],
            HeartbeatIntervalMs = 100,
            MaxClockSkewMs = 30_000,
            KeepHistoryMs = ill == "for ever" ? null : 86_400_000,
            KeepRevisions = ill == "too much history" ? 1000 : null,
        };
        var ahead = ill switch
        {
            "clock" when third => 4_000,
            "clock far" when third => 40_000,
            _ => 0,
        };
        return new ExaminedNode(new NodeView(id, url, status, Failure: null), report, ahead, UncertaintyMs: 1);
    }
}

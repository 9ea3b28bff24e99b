using System.Collections;
using Microsoft.Extensions.Logging;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Tests.Node.Platform.Configuration;

public sealed class OptionReaderTests
{
    private const string IfRemoved =
        " If it worked before an upgrade, remove it: see the upgrade steps in CHANGELOG.md";

    private const string Three =
        "n1=http://127.0.0.1:8001/127.0.0.1:7001,n2=http://127.0.0.1:8002/127.0.0.1:7002,n3=http://127.0.0.1:8003/127.0.0.1:7003";

    [Theory]
    [InlineData("HTTPS://App.Example:443/, http://localhost:5173", "https://app.example http://localhost:5173")]
    [InlineData("http://[::1]:8080,capacitor://localhost", "http://[::1]:8080 capacitor://localhost")]
    [InlineData("*", null)]
    [InlineData("https://*.example", null)]
    [InlineData("app.example", null)]
    [InlineData("localhost:5173", null)]
    [InlineData("https://app.example/editor", null)]
    public void Allowed_origins_are_read_as_browsers_write_them(string text, string? origins)
    {
        string[] arguments = ["--node", "n1", "--data", "d", "--allow-origin", text];
        if (origins is null)
        {
            Assert.Contains("as https://app.example", Assert.Single(Faulty(arguments)), StringComparison.Ordinal);
        }
        else
        {
            Assert.Equal(origins, string.Join(' ', Sound(arguments).AllowedOrigins));
        }
    }

    [Theory]
    [InlineData("3.6.5", true)]
    [InlineData("v3.6.5", true)]
    [InlineData("3.6", false)]
    [InlineData("2.3.8", false)]
    [InlineData("3.6.5\"", false)]
    public void The_version_for_etcd_clients_has_three_numbers(string text, bool isSound)
    {
        string[] arguments = ["--node", "n1", "--data", "d", "--etcd-version", text];
        if (isSound)
        {
            Assert.Equal("3.6.5", Sound(arguments).EtcdVersion.ToString());
        }
        else
        {
            Assert.Contains("write three numbers", Assert.Single(Faulty(arguments)), StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Two_options_are_enough()
    {
        var options = Sound(["--node", "n1", "--data", "d"]);

        Assert.Equal(("n1", "d", "raft", 1 << 20), (options.Node, options.Data, options.Cluster, options.MaxValue));
        Assert.Equal((new Uri("http://127.0.0.1:8001"), "127.0.0.1:7001"), (options.Http, options.Peer.ToString()));
        Assert.Equal(options.Self, Assert.Single(options.Members));
        Assert.Equal((600, 5000), (options.ElectionTimeout.TotalMilliseconds, options.Wait.TotalMilliseconds));
    }

    [Fact]
    public void Outcomes_are_kept_ten_times_as_long_as_clients_retry_at_any_load()
    {
        const int MostWritesInASecond = 20_000;
        var options = Sound(["--node", "n1", "--data", "d"]);

        var kept = TimeSpan.FromSeconds(options.IdempotencyKeys / MostWritesInASecond);

        Assert.True(kept >= 10 * new RaftCluster.Client.RaftClusterOptions { Endpoints = [] }.Patience);
    }

    [Fact]
    public void The_command_line_wins_over_the_environment_and_that_over_the_file()
    {
        using var file = new TestFile(
            """
            { "node": "file", "data": "file", "wait": "3s", "max-value": 4096, "insecure": true, /* why not */ "log-format": "json", }
            """
        );
        var options = Sound(
            ["--node=line", $"--config={file.Path}"],
            ("RAFT_NODE", "variable"),
            ("RAFT_DATA", "variable"),
            ("RAFT_ENDPOINTS", "of raftctl"),
            ("RAFT_CONTEXT", "of raftctl"),
            ("RAFT_CERT", "of raftctl"),
            ("PATH", "/bin")
        );

        Assert.Equal(
            ("line", "variable", 3.0, 4096),
            (options.Node, options.Data, options.Wait.TotalSeconds, options.MaxValue)
        );
        Assert.True(options.Insecure);
        Assert.Equal(LogFormat.Json, options.LogFormat);
    }

    [Fact]
    public void Backups_are_made_only_with_a_folder_for_them()
    {
        Assert.Null(Sound(["--node", "n1", "--data", "d"]).BackupFolder);
        var options = Sound([
            "--node",
            "n1",
            "--data",
            "d",
            "--backup-folder",
            "b",
            "--backup-every",
            "1h",
            "--backup-keep",
            "3",
        ]);
        Assert.Equal(
            ("b", 1.0, 3, 0),
            (options.BackupFolder, options.BackupEvery.TotalHours, options.BackupKeep, options.BackupIncrements)
        );
    }

    [Fact]
    public void Traces_are_sent_where_an_option_or_the_variable_of_all_programs_says()
    {
        string[] least = ["--node", "n1", "--data", "d"];
        Assert.Null(Sound(least).Otlp);
        Assert.Null(Sound(least, (OtlpOptions.Variable, "http://collector"), ("OTEL_TRACES_EXPORTER", "none")).Otlp);
        Assert.Equal(
            new OtlpOptions(null, null, null),
            Sound(least, (OtlpOptions.TracesVariable, "http://collector:4318/v1/traces")).Otlp
        );
        Assert.Equal(
            new OtlpOptions(null, null, null),
            Sound(least, (OtlpOptions.Variable, "http://collector:4317")).Otlp
        );
        Assert.Equal(
            new OtlpOptions(new Uri("https://collector/otlp"), OtlpProtocol.Http, 0.25),
            Sound(
                [.. least, "--otlp-endpoint", "https://collector/otlp", "--otlp-protocol", "http"],
                ("RAFT_TRACE_SAMPLE", "0.25")
            ).Otlp
        );
    }

    [Fact]
    public void The_members_name_this_nodes_addresses_too()
    {
        var options = Sound(["--node", "n2", "--data", "d", "--members", Three]);

        Assert.Equal((new Uri("http://127.0.0.1:8002"), "127.0.0.1:7002"), (options.Http, options.Peer.ToString()));
        Assert.Equal(["n1", "n2", "n3"], options.Members.Select(member => member.Id));
    }

    [Fact]
    public void Node_listens_where_others_are_told_or_elsewhere()
    {
        var told = Sound(["--node", "n1", "--data", "d"]);
        Assert.Equal(
            ("127.0.0.1:8001", "127.0.0.1:7001"),
            (told.HttpEndPoint.ToString(), told.PeerEndPoint.ToString())
        );

        // What others are told may be beyond this machine when a proxy on it is what listens there.
        var elsewhere = Sound([
            "--node",
            "n1",
            "--data",
            "d",
            "--http",
            "http://10.0.0.1:81",
            "--peer",
            "10.0.0.1:71",
            "--listen",
            "127.0.0.1",
        ]);
        Assert.Equal(
            ("127.0.0.1:81", "127.0.0.1:71"),
            (elsewhere.HttpEndPoint.ToString(), elsewhere.PeerEndPoint.ToString())
        );
        Assert.Equal(
            ("http://10.0.0.1:81/", "10.0.0.1:71"),
            (elsewhere.Self.Url.AbsoluteUri, elsewhere.Self.Peer.ToString())
        );

        var all = Sound(["--node", "n1", "--data", "d", "--listen", "::", "--insecure"]);
        Assert.Equal("[::]:8001", all.HttpEndPoint.ToString());
    }

    [Fact]
    public void Members_may_be_known_by_names()
    {
        string[] named =
        [
            "--data",
            "d",
            "--members",
            "a=http://A.7raft:8001/A.7raft:7001,b=http://0b1:8001/0b1:7001",
            "--listen",
            "127.0.0.1",
        ];
        var options = Sound(["--node", "a", .. named]);

        Assert.Equal(
            ("http://a.7raft:8001/", "a.7raft:7001"),
            (options.Self.Url.AbsoluteUri, options.Self.Peer.ToString())
        );
        Assert.Equal(
            ("127.0.0.1:8001", "127.0.0.1:7001"),
            (options.HttpEndPoint.ToString(), options.PeerEndPoint.ToString())
        );
        Assert.Equal(options.ClusterId, Sound(["--node", "b", .. named]).ClusterId);
    }

    [Fact]
    public void Nodes_that_are_all_told_alike_begin_the_cluster_or_join_it()
    {
        string[] alike = ["--data", "d", "--members", Three, "--join", "http://127.0.0.1:8001"];
        var (founder, later) = (Sound(["--node", "n3", .. alike]), Sound(["--node", "n4", .. alike]));

        Assert.Equal(
            (new Uri("http://127.0.0.1:8001"), 3, 3),
            (founder.Join.Single(), founder.Members.Length, founder.SpecifiedMembers?.Length)
        );
        Assert.Equal(
            (new Uri("http://127.0.0.1:8001"), 0, null),
            (later.Join.Single(), later.Members.Length, later.SpecifiedMembers)
        );
    }

    [Fact]
    public void The_members_may_be_an_object_in_the_file()
    {
        using var file = new TestFile(
            """{ "node": "n1", "data": "d", "members": { "n1": "http://127.0.0.1:8001/127.0.0.1:7001", "n2": "http://[::1]:8002/[::1]:7002" } }"""
        );

        Assert.Equal("[::1]:7002", Sound(["--config", file.Path]).Members[1].Peer.ToString());
    }

    [Fact]
    public void The_clusters_id_is_the_same_on_each_node_and_another_for_other_members()
    {
        var ids = new[] { "n1", "n2", "n3" }.Select(node =>
            Sound(["--node", node, "--data", "d", "--members", Three]).ClusterId
        );
        var reordered = string.Join(',', Three.Split(',').Reverse());

        var id = Assert.Single(ids.Distinct());
        Assert.Equal(id, Sound(["--node", "n1", "--data", "d", "--members", reordered]).ClusterId);
        Assert.NotEqual(id, Sound(["--node", "n1", "--data", "d"]).ClusterId);
        Assert.NotEqual(id, Sound(["--node", "n1", "--data", "d", "--members", Three, "--cluster", "other"]).ClusterId);
        Assert.Equal(0x1fUL, Sound(["--node", "n1", "--data", "d", "--cluster-id", "000000000000001f"]).ClusterId);
    }

    /// <summary>arguments, the fault</summary>
    public static TheoryData<string, string> Faults =>
        new()
        {
            { "--data d", "--node is missing: this node's id: 1 to 64 letters, digits, '-', '_' or '.'" },
            { "--node n1", "--data is missing: where this node stores its data; created if it does not exist" },
            { "--node n/1 --data d", "--node 'n/1' is not a valid name: 1 to 64 letters, digits, '-', '_' or '.'" },
            { "--node n1 --data d --strict-homes", "--strict-homes is not a known option." + IfRemoved },
            { "--node n1 --data d --nodes 3", "--nodes is not a known option; did you mean --node?" + IfRemoved },
            { "--node n1 --data d --wiat=1s", "--wiat is not a known option; did you mean --wait?" + IfRemoved },
            { "--node n1 --data d stray", "'stray' is an unexpected argument" },
            { "--node n1 --data d --node n2", "--node is specified twice" },
            {
                "--node n1 --data d --wait",
                "--wait requires a value: the timeout of a request that specifies none (default 5s)"
            },
            {
                "--node n1 --data d --wait 5",
                "--wait '5' is not a duration: a number and a unit: 500ms, 5s, 2m, 1h or 7d"
            },
            { "--node n1 --data d --wait 11m", "--wait 11m is out of range: 0ms to 10m" },
            {
                "--node n1 --data d --max-value 1mbit",
                "--max-value '1mbit' is not a size: a number of bytes, or one with a unit: 4096, 64KiB, 1MiB"
            },
            { "--node n1 --data d --max-value 5MiB", "--max-value 5MiB is out of range: 1 B to 4 MiB" },
            {
                "--node n1 --data d --http https://127.0.0.1:1",
                "--http https://127.0.0.1:1 starts with https, which requires --tls-cert"
            },
            {
                "--node n1 --data d --http http://127.0.0.1:1/x",
                "--http 'http://127.0.0.1:1/x' must contain nothing but http://HOST:PORT"
            },
            {
                "--node n1 --data d --http http://db1:1",
                "--listen is missing: db1 is a DNS name: "
                    + "use --listen to specify the local IP address to listen on (0.0.0.0 for all)"
            },
            {
                "--node n1 --data d --peer db1:1",
                "--listen is missing: db1 is a DNS name: "
                    + "use --listen to specify the local IP address to listen on (0.0.0.0 for all)"
            },
            {
                "--node n1 --data d --http http://10.0.0.256:1 --listen 127.0.0.1",
                "--http 'http://10.0.0.256:1' needs an IP address as its host, or a DNS name of at most 230 ASCII characters"
            },
            {
                "--node n1 --data d --http http://dépôt:1 --listen 127.0.0.1",
                "--http 'http://dépôt:1' needs an IP address as its host, or a DNS name of at most 230 ASCII characters"
            },
            {
                "--node n1 --data d --peer 10.0.0.256:1 --listen 127.0.0.1",
                "--peer '10.0.0.256:1' is not in the form HOST:PORT"
            },
            { "--node n1 --data d --peer db_1.:70000", "--peer 'db_1.:70000' is not in the form HOST:PORT" },
            {
                "--node n1 --data d --peer 0.0.0.0:1",
                "--peer '0.0.0.0:1' can't be advertised to other nodes: specify the address of one interface"
            },
            {
                "--node n1 --data d --peer [::ffff:0.0.0.0]:1 --insecure",
                "--peer '[::ffff:0.0.0.0]:1' can't be advertised to other nodes: specify the address of one interface"
            },
            {
                "--node n1 --data d --http http://0.0.0.0:1 --insecure",
                "--http 'http://0.0.0.0:1' can't be advertised to other nodes: specify the address of one interface"
            },
            {
                "--node n1 --data d --http http://10.0.0.1:1",
                "--http 10.0.0.1 is not loopback: anyone who reaches it could read and write everything, so it requires --tls-cert and --admin-token-file, or --insecure"
            },
            {
                "--node n1 --data d --peer 10.0.0.1:1",
                "--peer 10.0.0.1 is not loopback: anyone who reaches it could read and write everything, so it requires --tls-cert and --admin-token-file, or --insecure"
            },
            {
                "--node n1 --data d --listen 0.0.0.0",
                "--listen 0.0.0.0 is not loopback: anyone who reaches it could read and write everything, so it requires --tls-cert and --admin-token-file, or --insecure"
            },
            { "--node n1 --data d --listen all", "--listen 'all' is not an IP address" },
            { "--node n1 --data d --peer 127.0.0.1", "--peer '127.0.0.1' is not in the form HOST:PORT" },
            {
                "--node n4 --data d --members n1=http://127.0.0.1:1/127.0.0.1:2",
                "--members does not name this node, 'n4'"
            },
            {
                "--node n1 --data d --members n1=http://127.0.0.1:1/127.0.0.1:2 --http http://127.0.0.1:3",
                "--members has http://127.0.0.1:1 for n1, but --http is http://127.0.0.1:3"
            },
            {
                "--node n1 --data d --members n1=http://127.0.0.1:1/127.0.0.1:2,n2=http://127.0.0.1:1/127.0.0.1:4",
                "--members has both 'n2=http://127.0.0.1:1/127.0.0.1:4' and 'n1=http://127.0.0.1:1/127.0.0.1:2': ids and addresses must differ"
            },
            {
                "--node n1 --data d --members n1=http://127.0.0.1:1/127.0.0.1:2,n2",
                "--members 'n2': a member must be written as ID=http://HOST:PORT/HOST:PORT, its HTTP API before the slash and its peer address after it"
            },
            {
                "--node n1 --data d --members n1=http://127.0.0.1:1/127.0.0.1:2,n2=http://127.0.0.1:3/no/pe:",
                "--members 'n2=http://127.0.0.1:3/no/pe:': 'http://127.0.0.1:3/no' "
                    + "must contain nothing but http://HOST:PORT"
            },
            { "--node n1 --data d --cluster-id 1f", "--cluster-id '1f' is not 16 hexadecimal digits" },
            {
                "--node n1 --data d --http ftp://127.0.0.1:1",
                "--http 'ftp://127.0.0.1:1' is not in the form http://HOST:PORT"
            },
            {
                "--node n1 --data d --tls-cert c --tls-key k --tls-ca a --http http://127.0.0.1:1",
                "--http http://127.0.0.1:1 starts with http: with --tls-cert the API is at https"
            },
            { "--node n1 --data d --tls-name nodes.example", "--tls-name requires --tls-cert" },
            { "--node n1 --data d --tls-optional", "--tls-optional requires --tls-cert" },
            {
                "--node n1 --data d --tls-cert c --tls-key k --tls-ca a --tls-optional --admin-token-file t --listen 0.0.0.0",
                "--listen 0.0.0.0 is not loopback: anyone who reaches it could read and write everything, so it requires --tls-cert and --admin-token-file, without --tls-optional, or --insecure"
            },
            {
                "--node n1 --data d --http https://127.0.0.1:1 --tls-cert c --tls-key k --tls-ca a --tls-name 10.0.0.1",
                "--tls-name '10.0.0.1' is not a DNS name, such as nodes.raft.example.com"
            },
            { "--node n1 --data d --tls-cert c --tls-ca a", "--tls-key is missing: it is required with --tls-cert" },
            {
                "--node n1 --data d --tls-cert c --tls-key k --tls-ca a --listen 0.0.0.0",
                "--listen 0.0.0.0 is not loopback: anyone who reaches it could read and write everything, so it requires --tls-cert and --admin-token-file, or --insecure"
            },
            { "--node n1 --data d --insecure=perhaps", "--insecure 'perhaps' is neither true nor false" },
            {
                "--node n1 --data d --log-level loud",
                "--log-level 'loud' is not one of trace, debug, info, warning, error, none"
            },
            {
                "--node n1 --data d --heartbeat-interval 300ms",
                "--heartbeat-interval 300ms is too long: three heartbeats must fit into the election timeout of 600ms"
            },
            { "--node n1 --data d --failover never", "--failover 'never' is not one of automatic, manual" },
            {
                "--node n1 --data d --failover manual",
                "--failover can't be manual: this node is the only member, so it always leads"
            },
            {
                "--node n1 --data d --trace-sample 1",
                "--trace-sample requires --otlp-endpoint or OTEL_EXPORTER_OTLP_ENDPOINT"
            },
            {
                "--node n1 --data d --otlp-endpoint collector:4317",
                "--otlp-endpoint 'collector:4317' is not an http:// or https:// address, such as http://127.0.0.1:4317"
            },
            {
                "--node n1 --data d --otlp-endpoint http://me:secret@collector",
                "--otlp-endpoint has a name or password in it: headers for the collector go into OTEL_EXPORTER_OTLP_HEADERS"
            },
            {
                "--node n1 --data d --otlp-endpoint http://c --otlp-protocol thrift",
                "--otlp-protocol 'thrift' is not one of grpc, http"
            },
            {
                "--node n1 --data d --otlp-endpoint http://c --trace-sample 1.5",
                "--trace-sample '1.5' is not a number from 0 to 1"
            },
            { "--node n1 --data d --audit-size 1KiB", "--audit-size 1KiB is out of range: 64 KiB to 1 TiB" },
            { "--node n1 --data d --idempotency-keep 720h", "--idempotency-keep 720h is out of range: 1s to 24d 20h" },
            {
                "--node n1 --data \"/data/n1\"",
                "--data '\"/data/n1\"' has a quotation mark in it, \", which would be part of the name: remove it"
            },
            {
                "--node n1 --data ~/raft",
                "--data '~/raft' begins with ~, which was not expanded to your home directory: use the full path"
            },
            {
                "--node n1 --data d --backup-folder '/backups'",
                "--backup-folder ''/backups'' has a quotation mark around it, ', which would be part of the name: remove it"
            },
            {
                "--node n1 --data d --audit-log ~/audit",
                "--audit-log '~/audit' begins with ~, which was not expanded to your home directory: use the full path"
            },
            { "--node n1 --data d --backup-every 1h", "--backup-every requires --backup-folder or --backup-url" },
            {
                "--node n1 --data d --backup-folder b --backup-keep 0",
                "--backup-keep '0' is not an integer from 1 to 10000"
            },
            {
                "--config /nowhere/at/all --node n1 --data d",
                $"--config /nowhere/at/all can't be read: Could not find a part of the path '{Path.GetFullPath("/nowhere/at/all")}'."
            },
        };

    [Theory]
    [MemberData(nameof(Faults))]
    public void A_fault_is_told_in_one_line(string arguments, string fault) =>
        Assert.Equal([fault], Faulty(arguments.Split(' ')));

    [Fact]
    public void Every_fault_is_told_not_only_the_first() =>
        Assert.Equal(
            [
                "--bogus is not a known option." + IfRemoved,
                "RAFT_DATTA is not a known variable; did you mean RAFT_DATA?" + IfRemoved,
                "RAFT_NODE 'a b' is not a valid name: 1 to 64 letters, digits, '-', '_' or '.'",
                "--data is missing: where this node stores its data; created if it does not exist",
                "RAFT_WAIT 'x' is not a duration: a number and a unit: 500ms, 5s, 2m, 1h or 7d",
            ],
            Faulty(["--bogus"], ("RAFT_DATTA", "d"), ("RAFT_NODE", "a b"), ("RAFT_WAIT", "x"))
        );

    [Theory]
    [InlineData("[]", "does not contain a JSON object")]
    [InlineData("{ \"node\": }", "is not valid JSON: line 1, byte 11")]
    public void A_file_that_is_no_set_of_options_is_told(string json, string what)
    {
        using var file = new TestFile(json);

        Assert.Equal([$"--config {file.Path} {what}"], Faulty(["--config", file.Path, "--node", "n1", "--data", "d"]));
    }

    [Fact]
    public void Option_is_not_called_missing_when_its_file_is_unreadable()
    {
        using var file = new TestFile("node: n1");

        Assert.Equal([$"--config {file.Path} is not valid JSON: line 1, byte 2"], Faulty(["--config", file.Path]));
        Assert.Contains(
            "is a directory",
            Assert.Single(Faulty(["--config", Path.GetTempPath()])),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void A_file_may_be_saved_as_Windows_saves_it()
    {
        using var file = new TestFile(
            """{ "node": "n1", "data": "d", "members": ["n1=http://127.0.0.1:8001/127.0.0.1:7001"] }"""
        );
        foreach (
            var encoding in (System.Text.Encoding[])
                [System.Text.Encoding.UTF8, System.Text.Encoding.Unicode, System.Text.Encoding.BigEndianUnicode]
        )
        {
            File.WriteAllText(file.Path, File.ReadAllText(file.Path), encoding);
            Assert.Equal("n1", Sound(["--config", file.Path]).Node);
        }
    }

    [Fact]
    public void Option_stated_twice_in_the_file_has_its_first_value_and_a_warning()
    {
        using var file = new TestFile("""{ "node": "n1", "data": "d", "keep-history": "1h", "keep-history": "48h" }""");

        var options = Sound(["--config", file.Path]);

        Assert.Equal(TimeSpan.FromHours(1), options.KeepHistory);
        Assert.Equal(
            $"\"keep-history\" in {file.Path} is a duplicate: the first value is used, and \"48h\" is ignored",
            Assert.Single(options.Warnings)
        );
    }

    [Fact]
    public void Values_may_be_written_as_other_programs_have_them()
    {
        var options = Sound(
            [
                "--log-level",
                "INFO",
                "--keep-history",
                "30d",
                "--backup-folder=b",
                "--backup-every",
                "12H",
                "--keep-log=1.5GiB",
                "--failover",
                "Automatic",
            ],
            ("RAFT_NODE", "n1\r"),
            ("RAFT_DATA", "d"),
            ("RAFT_INSECURE", "1"),
            ("RAFT_LOCK", "deploy"),
            ("RAFT_FENCE", "deploy;7")
        );

        Assert.Equal(("n1", true, LogLevel.Information), (options.Node, options.Insecure, options.LogLevel));
        Assert.Equal(
            (30.0, 12.0, 3L << 29),
            (options.KeepHistory?.TotalDays, options.BackupEvery.TotalHours, options.KeepLog)
        );
        Assert.Equal(LogLevel.Warning, Sound(["--node", "n1", "--data", "d", "--log-level", "warn"]).LogLevel);
    }

    [Fact]
    public void A_folder_by_an_odd_name_is_used_when_it_has_data_and_is_not_made()
    {
        Needs.Unix("file names with a carriage return");
        var folder = Directory.CreateTempSubdirectory("raft-odd-").FullName;
        var odd = Path.Combine(folder, "data\r");
        Assert.Equal(
            [
                $@"RAFT_DATA '{folder}/data\r' has a carriage return (\r, as files with Windows line ends leave it) in it: remove that character",
            ],
            Faulty(["--node", "n1"], ("RAFT_DATA", odd))
        );

        File.WriteAllText(Path.Combine(Directory.CreateDirectory(odd).FullName, "identity.json"), "{}");
        var options = Sound(["--node", "n1"], ("RAFT_DATA", odd));

        Assert.Equal(odd, options.Data);
        Assert.Contains(
            "The directory exists and has data, so it is used",
            Assert.Single(options.Warnings),
            StringComparison.Ordinal
        );
        Directory.Delete(folder, recursive: true);
    }

    [Fact]
    public void File_may_have_arrays_for_lists_and_floats_for_whole_numbers()
    {
        using var file = new TestFile(
            """{"webhook-allow":["a","b"],"allow-origin":["https://a","https://b"],"keep-revisions":1000.0}"""
        );

        var stated = Sound(["--config", file.Path, "--node", "n1", "--data", "d"])
            .SpecifiedValues.ToDictionary(option => option.Name, option => option.Value);

        Assert.Equal(
            ("a,b", "https://a,https://b", "1000"),
            (stated["webhook-allow"], stated["allow-origin"], stated["keep-revisions"])
        );
    }

    [Fact]
    public void A_wrong_name_or_kind_in_the_file_is_told()
    {
        using var file = new TestFile("""{ "nod": "n1", "wait": ["5s"], "config": "x" }""");

        Assert.Equal(
            [
                $"\"nod\" in {file.Path} is not a known option; did you mean node?" + IfRemoved,
                $"\"wait\" in {file.Path} must be a string, a number or a boolean",
                $"\"config\" in {file.Path} is not a known option; did you mean config?" + IfRemoved,
            ],
            Faulty(["--config", file.Path, "--node", "n1", "--data", "d"])
        );
    }

    [Fact]
    public void Help_and_version_are_answered_whatever_else_is_said()
    {
        var help = Assert.IsType<OptionsResult.Information>(OptionReader.Read(["--bogus", "--help"], new Hashtable()));
        Assert.All(OptionList.All, line => Assert.Contains($"{line.Flag} ", help.Text, StringComparison.Ordinal));
        var version = Assert.IsType<OptionsResult.Information>(OptionReader.Read(["--version"], new Hashtable()));
        Assert.StartsWith("raftcluster-node 0.", version.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Words_select_their_values_and_lift_limits()
    {
        var options = Sound([
            "--node=n1",
            "--data=d",
            "--first-start=ALL",
            "--keep-history=Forever",
            "--keep-revisions=7",
        ]);

        Assert.Equal((FirstStart.All, null, 7), (options.FirstStart, options.KeepHistory, options.KeepRevisions));
    }

    private static NodeOptions Sound(string[] arguments, params (string, string)[] environment) =>
        Assert.IsType<OptionsResult.Valid>(OptionReader.Read(arguments, Environment(environment))).Options;

    private static System.Collections.Immutable.ImmutableArray<string> Faulty(
        string[] arguments,
        params (string, string)[] environment
    ) => Assert.IsType<OptionsResult.Invalid>(OptionReader.Read(arguments, Environment(environment))).Errors;

    private static Hashtable Environment((string Name, string Value)[] variables) =>
        new(variables.ToDictionary(variable => variable.Name, variable => variable.Value));

    private sealed class TestFile : IDisposable
    {
        public TestFile(string text) => File.WriteAllText(Path, text);

        public string Path { get; } = System.IO.Path.GetTempFileName();

        public void Dispose() => File.Delete(Path);
    }
}

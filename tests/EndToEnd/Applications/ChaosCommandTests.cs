using System.Diagnostics;
using RaftCluster.Tests.Documentation;

namespace RaftCluster.Tests.EndToEnd.Applications;

/// <summary><c>raftcluster-chaos test</c> as a process.</summary>
public sealed class ChaosCommandTests : IDisposable
{
    private const string Curl = "curl -fsS --retry 100 --retry-delay 1 --retry-all-errors";
    private const string FirstNode = "${RAFT_ENDPOINTS%%,*}";

    // The space would split a path in LD_PRELOAD.
    private readonly string _folder = Directory.CreateTempSubdirectory("chaos test").FullName;

    public ChaosCommandTests() => Assert.SkipUnless(OperatingSystem.IsLinux(), "The harness needs Linux.");

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("--seed 3", "The command is missing")]
    [InlineData("--sed 3 -- true", "'--sed' is not an option")]
    [InlineData("--faults lose-copy -- true", "only 'run' injects lose-copy")]
    [InlineData("--node-option data=other -- true", "data is not allowed")]
    [InlineData("--node-option backup-url=s3://live -- true", "backup-url is not allowed")]
    [InlineData("--node-option --join -- true", "join is not allowed")]
    public Task Wrong_command_line_is_rejected(string line, string message) => ExpectAsync(2, message, line.Split(' '));

    [Fact, Long]
    public Task Option_that_the_nodes_reject_is_a_usage_error() =>
        ExpectAsync(2, "--max-value", "--node-option", "max-value=much", "--", "true");

    [Fact, Long]
    public async Task Failed_command_is_told_from_the_cluster_and_leaves_no_process()
    {
        Write("token", $"\uFEFF# For tests\r\n; only\r\n{Guid.NewGuid():N}\r\n");
        var script =
            $"sleep 3600 & echo $! >left; {Curl} -X PUT -d a -H \"Authorization: Bearer $RAFT_TOKEN\" "
            + $"{FirstNode}/v1/kv/a && echo \"got $0\" && exit 7";

        await ExpectAsync(
            5,
            "failed with exit code 7. The cluster kept its guarantees.",
            [.. "--faults none --folder run --node-option admin-token-file=token -- sh -c".Split(' '), script, "@word"]
        );

        Assert.Contains("got @word", Read("run/report.md"), StringComparison.Ordinal);
        Assert.False(Directory.Exists($"/proc/{Read("left").Trim()}/cwd"));
    }

    [Fact, Long]
    public Task Command_that_met_no_fault_proves_nothing()
    {
        Write("plan", """{"steps":[{"at":3000,"fault":"kill-leader"}]}""");
        return ExpectAsync(4, "before any fault", "--scenario", "plan", "--", "true");
    }

    [Fact, Long]
    public Task Command_that_drops_the_probes_does_not_blame_the_cluster() =>
        ExpectAsync(
            4,
            "leave that table alone",
            "--faults=none",
            "--",
            "sh",
            "-c",
            $"{Curl} -X DELETE {FirstNode}/v1/tables/raftcluster_chaos"
        );

    [Fact, Long]
    public Task Command_that_hangs_is_killed_and_the_cluster_is_healed() =>
        ExpectAsync(5, "its --timeout. The cluster kept", "--faults=kill-all", "--timeout=10s", "--", "sleep", "3600");

    [Fact, Long]
    public Task Hung_disk_is_no_violation_under_a_long_election_timeout()
    {
        Needs.UnixFile("/usr/bin/gcc");
        Write("plan", """{"steps":[{"at":0,"fault":"hung-disk","for":600}]}""");

        // A node withdraws after one and a half election timeouts, and the usual bound is 20 s.
        const string line = "--scenario plan --node-option election-timeout=15s -- sleep 30";
        return ExpectAsync(0, "hung-disk", line.Split(' '));
    }

    [Fact, Long]
    public async Task Wallet_of_the_manual_fails_and_passes_after_its_repair()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/python3") && File.Exists("/usr/bin/gcc"), "It needs Python and gcc.");
        var blocks = Page.Read("docs/develop/fault-testing.md")
            .Text.Split("```")
            .Select(block => block.Split('\n', 2))
            .ToLookup(block => block[0], block => block[^1]);
        var (wallet, diff) = (blocks["python"].First(), blocks["diff"].Single().Split('\n'));
        Write("wallet.py", wallet);
        Write("test_wallet.py", blocks["python"].Skip(1).Single());

        await ExpectAsync(5, "but the balance is", "--", "python3", "test_wallet.py");
        Write("wallet.py", wallet.Replace(diff[0][1..], diff[1][1..], StringComparison.Ordinal));
        await ExpectAsync(0, "9 kinds of faults", "--", "python3", "test_wallet.py");
    }

    private void Write(string name, string text) => File.WriteAllText(Path.Combine(_folder, name), text);

    private string Read(string name) => File.ReadAllText(Path.Combine(_folder, name));

    private async Task ExpectAsync(int code, string message, params string[] arguments)
    {
        var cancellation = TestContext.Current.CancellationToken;
        var start = new ProcessStartInfo(
            "dotnet",
            [typeof(RaftCluster.Chaos.Verdicts).Assembly.Location, "test", .. arguments]
        )
        {
            WorkingDirectory = _folder,
            Environment = { ["TMPDIR"] = _folder },
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var process = Process.Start(start)!;
        await using var killing = cancellation.Register(() => process.Kill(entireProcessTree: true));
        var errors = process.StandardError.ReadToEndAsync(cancellation);
        var output = await process.StandardOutput.ReadToEndAsync(cancellation) + await errors;
        await process.WaitForExitAsync(cancellation);
        Assert.True(
            process.ExitCode == code && output.Contains(message, StringComparison.Ordinal),
            $"exit code {process.ExitCode}:\n{output}"
        );
    }
}

using System.Diagnostics;
using System.Globalization;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Cli;

/// <summary>The job of <c>raftctl lock</c>: its processes and its environment.</summary>
public sealed class HeldJobTests
{
    /// <summary>Longer than a test may take, so that no lock expires.</summary>
    private const int TtlMinutes = 60;

    /// <summary>The job and its daemon print their process ids, and ignore SIGTERM.</summary>
    private const string JobWithDaemon =
        "trap '' TERM; setsid -f sh -c 'echo $$; exec sleep 600'; echo $$; exec sleep 600";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Job_and_its_daemon_end_with_raftctl()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs /proc and setsid");
        await using var node = await TestNode.LeaderAsync();
        using var raftctl = Start(node, "exec \"$@\"", JobWithDaemon);
        Assert.NotEqual(await IdAsync(raftctl), await IdAsync(raftctl));

        raftctl.Kill();

        await AssertOutputEndsAsync(raftctl);
    }

    [Theory, Long]
    [InlineData("lock")]
    [InlineData("elect --value v")]
    public async Task Job_and_its_daemon_end_while_raftctl_is_paused(string command)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs /proc and setsid");
        await using var node = await TestNode.LeaderAsync();
        using var raftctl = StartShell(
            $"exec \"$1\" -e {node.Self.Url} {command} jobs --ttl 10s --grace 100ms -- sh -c \"$2\"",
            Path.ChangeExtension(UpRun.Program(), null),
            $"kill -s STOP $PPID; {JobWithDaemon}"
        );
        try
        {
            int[] job = [await IdAsync(raftctl), await IdAsync(raftctl)];

            await Eventually.HoldsAsync("the job ends", () => !job.Any(HeldProcesses.IsRunning));
        }
        finally
        {
            using var resume = StartShell($"kill -s CONT {raftctl.Id}");
        }

        await raftctl.WaitForExitAsync(Cancellation);
        Assert.Equal(ExitCodes.LockLost, raftctl.ExitCode);
    }

    [Fact]
    public async Task Job_and_its_daemon_end_with_the_lock()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs /proc and setsid");
        await using var node = await TestNode.LeaderAsync();
        using var folder = new TemporaryFolder();

        // raftctl notices the loss only at a renewal. It runs in this process, so that the test can move its clock.
        var clock = new TestClock(TimeProvider.System);
        using var ticking = clock.Run();
        var prompt = new Prompt { Endpoints = node.Self.Url.ToString(), Clock = clock };

        // The job would inherit the output of the tests, so it writes to a named pipe.
        var pipe = Path.Combine(folder.Path, "output");
        using var reader = StartShell("mkfifo \"$1\" && echo ready && exec cat \"$1\"", pipe);
        try
        {
            Assert.Equal("ready", await reader.StandardOutput.ReadLineAsync(Cancellation));
            var running = prompt.RunAsync(LockCommandOf($"exec >'{pipe}'; {JobWithDaemon}"));
            Assert.NotEqual(await IdAsync(reader), await IdAsync(reader));

            Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/locks/j?force=true")).Status);
            clock.Advance(TimeSpan.FromMinutes(TtlMinutes) / 3);

            await AssertOutputEndsAsync(reader);
            Assert.Equal(ExitCodes.LockLost, await running);
        }
        finally
        {
            reader.Kill();
        }
    }

    [Fact, NeedsRoot]
    public async Task Stopped_conflict_watch_reports_a_command_that_it_may_not_kill()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "needs root on Linux");
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{},"conflicts":"record"}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/a", """{"city":"Oslo"}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/a", """{"city":"Rome"}""");

        // Without CAP_KILL, root may not kill another user's process, as if the command had used sudo.
        using var raftctl = StartShell(
            "exec setpriv --bounding-set=-kill --inh-caps=-kill \"$1\" -e \"$2\" conflict watch t --exec \"$3\" 2>&1",
            Path.ChangeExtension(UpRun.Program(), null),
            node.Self.Url.ToString(),
            "exec setpriv --reuid 1 sh -c 'echo $$ >&2; exec sleep 600 2>&-'"
        );
        using var command = Process.GetProcessById(await IdAsync(raftctl));
        try
        {
            using var stop = StartShell($"kill {raftctl.Id}");
            await raftctl.WaitForExitAsync(Cancellation);

            Assert.Contains("may still run", await raftctl.StandardOutput.ReadToEndAsync(Cancellation));
            Assert.Equal(ExitCodes.Ok, raftctl.ExitCode);
        }
        finally
        {
            command.Kill();
        }
    }

    [Fact]
    public async Task Job_gets_the_bytes_of_a_variable_that_is_not_UTF8()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs /proc");
        await using var node = await TestNode.LeaderAsync();

        using var raftctl = Start(node, "X=$(printf 'a\\377%%\\\\\\nb') exec \"$@\"", "printf %s \"$X\" | od -An -tx1");

        Assert.Equal("61 ff 25 5c 0a 62", (await raftctl.StandardOutput.ReadToEndAsync(Cancellation)).Trim());
        await raftctl.WaitForExitAsync(Cancellation);
        Assert.Equal(ExitCodes.Ok, raftctl.ExitCode);
    }

    private static string[] LockCommandOf(string job) =>
        ["lock", "j", "--ttl", $"{TtlMinutes}m", "--grace", "100ms", "--", "sh", "-c", job];

    /// <summary>Starts raftctl as a process of its own, from a script that gets its command line.</summary>
    private static Process Start(TestNode node, string script, string job) =>
        StartShell(
            script,
            [Path.ChangeExtension(UpRun.Program(), null), "-e", node.Self.Url.ToString(), .. LockCommandOf(job)]
        );

    private static Process StartShell(string script, params string[] words) =>
        Process.Start(
            new ProcessStartInfo("/bin/sh", ["-c", script, "sh", .. words]) { RedirectStandardOutput = true }
        )!;

    /// <summary>The job and its daemon hold the output open for as long as they run.</summary>
    private static async Task AssertOutputEndsAsync(Process process) =>
        Assert.Equal(
            "",
            await process.StandardOutput.ReadToEndAsync(Cancellation).WaitAsync(TimeSpan.FromMinutes(2), Cancellation)
        );

    private static async Task<int> IdAsync(Process process) =>
        int.Parse((await process.StandardOutput.ReadLineAsync(Cancellation))!, CultureInfo.InvariantCulture);
}

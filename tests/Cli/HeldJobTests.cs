using System.Diagnostics;
using System.Globalization;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary>The job of <c>raftctl lock</c>, with raftctl as a process of its own.</summary>
public sealed class HeldJobTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Job_and_its_daemon_end_with_raftctl_or_with_the_lock(bool isKilled)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs /proc and setsid");
        await using var node = await TestNode.LeaderAsync();
        const string job = "trap '' TERM; setsid -f sh -c 'echo $$; exec sleep 600'; echo $$; exec sleep 600";
        using var raftctl = Start(
            node,
            "exec \"$@\"",
            "lock",
            "j",
            "--ttl",
            isKilled ? "1h" : "3s",
            "--grace",
            "100ms",
            "--",
            "sh",
            "-c",
            job
        );
        int[] ids = [await IdAsync(raftctl), await IdAsync(raftctl)];

        if (isKilled)
        {
            raftctl.Kill();
        }
        else
        {
            Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/locks/j?force=true")).Status);
        }

        // Both hold the output open for as long as they run.
        Assert.Equal(
            "",
            await raftctl.StandardOutput.ReadToEndAsync(Cancellation).WaitAsync(TimeSpan.FromMinutes(2), Cancellation)
        );
        Assert.Equal(2, ids.Distinct().Count());
    }

    [Fact]
    public async Task Job_gets_the_bytes_of_a_variable_that_is_not_UTF8()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs /proc");
        await using var node = await TestNode.LeaderAsync();

        using var raftctl = Start(
            node,
            "X=$(printf 'a\\377%%\\\\\\nb') exec \"$@\"",
            "lock",
            "j",
            "--",
            "sh",
            "-c",
            "printf %s \"$X\" | od -An -tx1"
        );

        Assert.Equal("61 ff 25 5c 0a 62", (await raftctl.StandardOutput.ReadToEndAsync(Cancellation)).Trim());
        await raftctl.WaitForExitAsync(Cancellation);
        Assert.Equal(ExitCodes.Ok, raftctl.ExitCode);
    }

    private static Process Start(TestNode node, string script, params string[] words) =>
        Process.Start(
            new ProcessStartInfo(
                "/bin/sh",
                [
                    "-c",
                    script,
                    "sh",
                    Path.ChangeExtension(UpRun.Program(), null),
                    "-e",
                    node.Self.Url.ToString(),
                    .. words,
                ]
            )
            {
                RedirectStandardOutput = true,
            }
        )!;

    private static async Task<int> IdAsync(Process raftctl) =>
        int.Parse((await raftctl.StandardOutput.ReadLineAsync(Cancellation))!, CultureInfo.InvariantCulture);
}

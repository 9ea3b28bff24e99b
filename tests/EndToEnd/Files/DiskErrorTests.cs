using System.Diagnostics;
using RaftCluster.Node;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Files;

/// <summary>Errors of system calls that do not mean a failed disk, injected by <c>strace</c>.</summary>
[Long]
public sealed class DiskErrorTests : ClusterTests
{
    private const string Strace = "/usr/bin/strace";

    private protected override int Count => 1;

    private NodeProcess Only => Cluster.Nodes[0];

    [Theory, InlineData("leaderless/log/N.log", "ENOSPC"), InlineData("store/MANIFEST-N", "EDQUOT")]
    public async Task Lack_of_space_has_the_exit_code_of_a_full_disk(string kind, string error)
    {
        var rows = new KnownRows();
        await KnownRows.CreateTableAsync(Only);
        await rows.WriteAsync(Only, "before");
        using var strace = await InjectAsync(
            $"fsync,fdatasync:error={error}",
            "-P",
            FileKinds.In(Only.Settings.Data)[kind]
        );

        // A stop flushes the rows.
        var code = await (await rows.TryWriteAsync(Only, "after") ? Only.StopAsync() : Only.EndAsync());

        Assert.Equal(ExitCode.DiskFull, code);
        Only.Start();
        await rows.RequireAsync(Only);
    }

    [Fact]
    public async Task Interrupted_allocation_is_repeated()
    {
        using var strace = await InjectAsync("fallocate:error=EINTR:when=1");

        await KnownRows.CreateTableAsync(Only);
        await new KnownRows().WriteAsync(Only, "row");

        Assert.Equal(ExitCode.Ok, await Only.StopAsync());
        var calls = await strace.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken);
        Assert.Contains("INJECTED", calls, StringComparison.Ordinal);
    }

    private async Task<Process> InjectAsync(string fault, params string[] filter)
    {
        Assert.SkipUnless(File.Exists(Strace) && Environment.IsPrivilegedProcess, "needs strace and root");
        string[] words =
        [
            .. $"-f -p {Only.ProcessId} -e signal=none -e trace={fault.Split(':')[0]} -e inject={fault}".Split(' '),
            .. filter,
        ];
        var strace = Process.Start(new ProcessStartInfo(Strace, words) { RedirectStandardError = true })!;
        var first = await strace.StandardError.ReadLineAsync(TestContext.Current.CancellationToken) ?? "";
        Assert.SkipUnless(first.Contains("attached", StringComparison.Ordinal), $"strace can't attach: {first}");
        return strace;
    }
}

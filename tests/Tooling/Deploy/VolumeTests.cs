using System.Diagnostics;
using RaftCluster.Chaos.Faults;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.Deploy;

/// <summary>A node whose data directory is a disk of its own, as the manual advises.</summary>
[NeedsRoot]
public sealed class VolumeTests
{
    // The node stays root, because another user may be unable to enter the clone. Without capabilities, file
    // permissions apply to root too.
    private static readonly string[] _unprivileged = ["--bounding-set=-all", "--inh-caps=-all"];

    [Fact]
    public async Task Unprivileged_node_on_new_ext4_serves_status_metrics_and_backups()
    {
        using var folder = new Consensus.Log.TemporaryFolder();
        var whyNot =
            await PowerProbe.WhyNotAsync(Path.Combine(folder.Path, "probe"))
            ?? await Tool.TryAsync("setpriv", [.. _unprivileged, "ls", NodeProcess.Program.Path]);
        Assert.SkipUnless(whyNot is null, $"needs a loop device and setpriv: {whyNot}");
        await using var volume = await LoopVolume.CreateAsync(folder.Path, "disk", 4L << 30);
        var lostAndFound = Path.Combine(volume.Folder, "lost+found");
        await Tool.RunAsync("chown", "1:1", lostAndFound);
        Assert.SkipWhen(
            await Tool.TryAsync("setpriv", [.. _unprivileged, "ls", lostAndFound]) is null,
            "needs the right to drop capabilities"
        );

        var ports = FreePorts.Find(2);
        var http = new Uri($"http://127.0.0.1:{ports[0]}");
        var settings = new NodeSettings(
            "n1",
            volume.Folder,
            http,
            $"127.0.0.1:{ports[1]}",
            null,
            ["--log-level=error"]
        );
        var start = new ProcessStartInfo(
            "setpriv",
            [.. _unprivileged, .. NodeProcess.Program.Command, .. settings.Arguments]
        );
        NodeProcess.RemoveInheritedOptions(start);
        using var node = Process.Start(start)!;
        try
        {
            var prompt = new Prompt { Endpoints = settings.Url, Clock = TimeProvider.System };
            string[][] commands =
            [
                ["put", "a", "v"],
                ["backup", "save", Path.Combine(folder.Path, "backup")],
            ];
            using var client = new NodeClient(http);
            foreach (var command in commands)
            {
                Assert.True(await prompt.RunAsync([.. command, "--timeout", "4m"]) == 0, prompt.Out + prompt.Error);
            }

            Assert.Equal(200, (await client.SendAsync(HttpMethod.Get, "/v1/cluster", body: null)).Status);
            Assert.Equal(200, (await client.SendAsync(HttpMethod.Get, "/metrics", body: null)).Status);
        }
        finally
        {
            node.Kill();
            await node.WaitForExitAsync(CancellationToken.None);
        }
    }
}

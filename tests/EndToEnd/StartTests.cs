using System.Net;
using System.Net.Sockets;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.StateMachine;
using RaftCluster.Tests.EndToEnd.Cluster;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>When a node won't start, it says why in one line, and its exit code says it to scripts.</summary>
[Long]
public sealed class StartTests(SharedCluster shared) : SharedClusterTests(shared)
{
    private protected override int Count => 1;

    [Fact]
    public async Task A_data_folder_of_another_node_is_rejected()
    {
        var one = Cluster.Nodes[0];
        await one.StopAsync();

        await RefusesAsync(Alone("n2", FreePorts.Find(2)) with { Data = one.Settings.Data }, ExitCode.DataFolder);
    }

    [Fact]
    public async Task A_data_folder_of_another_cluster_is_rejected()
    {
        var one = Cluster.Nodes[0];
        await one.StopAsync();

        await RefusesAsync(
            one.Settings with
            {
                Options = [.. one.Settings.Options, "--cluster-id", "0123456789abcdef"],
            },
            ExitCode.DataFolder
        );
    }

    [Fact]
    public Task A_data_folder_in_use_is_rejected() => RefusesAsync(Cluster.Nodes[0].Settings, ExitCode.DataFolder);

    [Fact]
    public async Task A_data_folder_that_is_a_file_is_rejected()
    {
        var file = Path.Combine(Cluster.Folder, "file");
        await File.WriteAllTextAsync(file, "", TestContext.Current.CancellationToken);

        await RefusesAsync(Alone("x1", FreePorts.Find(2)) with { Data = file }, ExitCode.DataFolder);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_port_that_is_taken_is_rejected(int taken)
    {
        var ports = FreePorts.Find(2);
        using var other = new TcpListener(IPAddress.Loopback, ports[taken]);
        other.Start();

        await RefusesAsync(Alone("x1", ports), ExitCode.Address);
    }

    [Fact]
    public async Task Node_with_history_ahead_of_its_clock_waits_until_told_to_go_on()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var settings = cluster.Nodes[0].Settings;
        await cluster.Nodes[0].StopAsync();
        await WriteAsync(settings, DateTimeOffset.UtcNow + TimeSpan.FromDays(3));
        await using var one = new NodeProcess(settings);

        one.Start();
        await Eventually.HoldsAsync(
            "it says what to do",
            () =>
                Task.FromResult(one.Log.Tail(int.MaxValue).Contains("--accept-history-time", StringComparison.Ordinal))
        );
        Assert.Equal(ExitCode.Ok, await one.StopAsync());

        await using var told = new NodeProcess(
            one.Settings with
            {
                Options = [.. one.Settings.Options, "--accept-history-time"],
            }
        );
        told.Start();
        await told.ReadyAsync();
        Assert.Equal(201, (await told.Client.PutAsync("b", "2")).Status);
        Assert.Equal(ExitCode.Ok, await told.StopAsync());

        // Left in place, the option still covers that history, but no later one.
        told.Start();
        await told.ReadyAsync();
        Assert.Equal("2", (await told.Client.GetAsync("b")).Text);
        Assert.Equal(ExitCode.Ok, await told.StopAsync());
        await WriteAsync(settings, DateTimeOffset.UtcNow + TimeSpan.FromDays(6));
        await using var later = new NodeProcess(told.Settings);
        later.Start();
        await Eventually.HoldsAsync(
            "it waits again",
            () => later.Log.Tail(int.MaxValue).Contains("meant for an earlier start", StringComparison.Ordinal)
        );
    }

    /// <summary>Writes a row as a leader does whose clock says so.</summary>
    private static async Task WriteAsync(NodeSettings settings, DateTimeOffset at)
    {
        var member = new Member(settings.Id, settings.Http, IPEndPoint.Parse(settings.Peer));
        await using var storage = await NodeStorage.OpenAsync(settings.Data, [member]);
        var entry = EntryCodec.ComposeEntry(
            RequestId.From(Guid.NewGuid()),
            (at - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond,
            Consensus.TestCluster.Put("a", "1")
        );
        Assert.True(await storage.Log.SyncAsync(storage.Log.Append(storage.Votes.Term, LogEntryKind.Command, entry)));
        foreach (var each in storage.Log.Read(storage.Rows.Applied.Index + 1, storage.Log.LastIndex, int.MaxValue))
        {
            storage.Rows.Apply(each.Index, each.Term, each.Kind == LogEntryKind.Command ? each.Payload : default);
        }
    }

    [Fact]
    public Task An_option_that_does_not_exist_is_rejected() =>
        RefusesAsync(Alone("x1", FreePorts.Find(2)) with { Options = ["--no-such-option", "1"] }, ExitCode.Usage);

    [Fact]
    public Task An_address_beyond_this_machine_is_rejected()
    {
        var settings = Alone("x1", FreePorts.Find(2));

        return RefusesAsync(settings with { Http = new Uri($"http://0.0.0.0:{settings.Http.Port}") }, ExitCode.Usage);
    }

    private NodeSettings Alone(string id, int[] ports)
    {
        var (http, peer) = (new Uri($"http://127.0.0.1:{ports[0]}"), $"127.0.0.1:{ports[1]}");
        return new NodeSettings(
            id,
            Path.Combine(Cluster.Folder, id),
            http,
            peer,
            $"{id}={http.GetLeftPart(UriPartial.Authority)}/{peer}",
            []
        );
    }

    /// <summary>It ends with the code and one line that a person can act on.</summary>
    private static async Task RefusesAsync(NodeSettings settings, int code)
    {
        await using var node = new NodeProcess(settings);
        node.Start();

        Assert.Equal(code, await node.EndAsync());
        Assert.Single(node.Log.Errors);
        Assert.DoesNotContain("   at ", node.Log.Tail(int.MaxValue), StringComparison.Ordinal);
    }
}

using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Host;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Consensus;
using RaftCluster.Tests.Consensus.Elections;

namespace RaftCluster.Tests.Node.Http.Members;

/// <summary>Three nodes with real consensus and HTTP APIs, and <c>raftctl</c>, all in this process.</summary>
internal sealed class AdminCluster : IAsyncDisposable
{
    private readonly Dictionary<string, (ApiServer Api, LeaseService Leases, BackupSource Backups)> _apis = [];

    public TestCluster Nodes { get; } = TestCluster.Make(3);

    /// <summary>The links between the peer ports.</summary>
    public OneWayNetwork Network { get; } = new();

    public NodeSecurity Security { get; init; } = NodeSecurity.None;

    public LeaseService LeasesOf(string id) => _apis[id].Leases;

    public async Task StartAsync(string id)
    {
        Nodes.Tune = options => options with { ElectionTimeout = TimeSpan.FromMilliseconds(600) };
        await Nodes.StartAsync(id, TestNode.ClusterId, with: Network.Route(id));
        var (consensus, rows, self) = (Nodes[id], Nodes.Rows(id), Nodes.Members.Single(member => member.Id == id));
        var options = new NodeOptions
        {
            Node = id,
            Data = Nodes.FolderOf(id),
            Http = self.Url,
            Peer = self.Peer,
            Members = Nodes.Members,
            ClusterId = TestNode.ClusterId,
            Security = Security,
        };
        var leases = new LeaseService(consensus, rows, Nodes.Time);
        var backups = new BackupSource(options, TestNode.History, consensus, rows, consensus, Nodes.Time);
        var api = await NodeHost.StartApiAsync(
            options,
            TestNode.History,
            consensus,
            rows,
            leases,
            backups,
            () => null,
            NullLoggerFactory.Instance,
            Nodes.Time
        );
        _apis[id] = (api, leases, backups);
    }

    public async Task StopAsync(string id)
    {
        var (api, leases, backups) = _apis[id];
        await api.DisposeAsync();
        backups.Dispose();
        await leases.DisposeAsync();
        await Nodes.StopAsync(id);
    }

    /// <summary>Runs <c>raftctl</c> against some nodes. Removed nodes stop first, as their processes would.</summary>
    public async Task<(int Code, string Text)> RunAsync(string command, string[] at, CancellationToken stop)
    {
        foreach (var id in Nodes.Running.Where(id => Nodes[id].Removed.IsCompleted))
        {
            await StopAsync(id);
        }

        var urls = at.Select(id => Nodes.Members.Single(member => member.Id == id).Url);
        var prompt = new Prompt
        {
            Endpoints = string.Join(',', urls),
            Clock = Nodes.Time,
            Stop = stop,
        };
        return (await prompt.RunAsync(command.Split(' ')), prompt.Out + prompt.Error);
    }

    public async ValueTask DisposeAsync()
    {
        Network.Mend();
        foreach (var id in Nodes.Running)
        {
            await StopAsync(id);
        }

        await Network.DisposeAsync();
        await Nodes.DisposeAsync();
    }
}

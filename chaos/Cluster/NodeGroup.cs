using RaftCluster.Chaos.Faults;

namespace RaftCluster.Chaos.Cluster;

/// <summary>The node processes of one cluster, each with its own disk or folder.</summary>
internal sealed class NodeGroup : IAsyncDisposable
{
    /// <summary>A log's segment and the next one take 64 MiB each; images hold only what is written.</summary>
    private const long VolumeBytes = 2L << 30;

    private readonly string _folder;

    private readonly List<NodeProcess> _all;
    private readonly NodeSetup _setup;

    private NodeGroup(string folder, List<NodeProcess> all, NodeSetup setup, IReadOnlyList<LoopVolume> volumes) =>
        (_folder, _all, _setup, Volumes) = (folder, all, setup, volumes);

    /// <summary>The nodes: n1, n2, ….</summary>
    public IReadOnlyList<NodeProcess> Nodes => field ??= _all[..^(_setup.Replicas + (_setup.HasSpare ? 1 : 0))];

    /// <summary>The read replicas.</summary>
    public IReadOnlyList<NodeProcess> Replicas => field ??= _all.GetRange(Nodes.Count, _setup.Replicas);

    /// <summary>A node that is no member, or only for a while; null for none.</summary>
    public NodeProcess? Spare => _setup.HasSpare ? _all[^1] : null;

    /// <summary>The nodes, the replicas and the spare one.</summary>
    public IReadOnlyList<NodeProcess> All => _all;

    /// <summary>Their disks, in the same order; none when they have folders alone.</summary>
    public IReadOnlyList<LoopVolume> Volumes { get; }

    /// <summary>
    /// A node's data folder. The node creates it itself, so that the folder's creation must survive a fault too.
    /// </summary>
    public string DataOf(NodeProcess node) =>
        Volumes.Count == 0 ? Path.Combine(_folder, $"{node.Id}-data") : Path.Combine(VolumeOf(node).Folder, "data");

    /// <summary>A node's disk.</summary>
    public LoopVolume VolumeOf(NodeProcess node) => Volumes[_all.IndexOf(node)];

    /// <summary>Creates the disks and configures the nodes, without starting them.</summary>
    /// <param name="program">The program.</param>
    /// <param name="folder">Where everything goes.</param>
    /// <param name="members">The nodes.</param>
    /// <param name="setup">How they are set up.</param>
    /// <exception cref="HarnessException">A disk can't be made.</exception>
    public static async Task<NodeGroup> CreateAsync(
        NodeProgram program,
        string folder,
        IReadOnlyList<MemberAddress> members,
        NodeSetup setup
    )
    {
        var (volumes, nodes) = (new List<LoopVolume>(), new List<NodeProcess>());
        var founders = members.SkipLast(setup.Replicas + (setup.HasSpare ? 1 : 0)).ToList();
        var group = new NodeGroup(folder, nodes, setup, volumes);
        try
        {
            foreach (var member in members)
            {
                if (setup.OwnDisks)
                {
                    volumes.Add(await LoopVolume.CreateAsync(folder, member.Id, VolumeBytes));
                }

                var replica = nodes.Count - founders.Count;
                string[] arguments =
                [
                    "--node",
                    member.Id,
                    "--data",
                    Path.Combine(folder, setup.OwnDisks ? Path.Combine(member.Id, "data") : $"{member.Id}-data"),
                    "--http",
                    member.Url.GetLeftPart(UriPartial.Authority),
                    "--peer",
                    member.Peer,
                    .. MembershipOf(replica, founders, setup),
                    // The nodes exit when this process does, however it ends.
                    "--exit-with-parent",
                    .. setup.Options,
                    .. setup.OptionsOf?.Invoke(member.Id, replica >= 0 && replica < setup.Replicas) ?? [],
                ];
                var environment = setup.EnvironmentOf?.Invoke(member.Id) ?? new Dictionary<string, string>();
                nodes.Add(
                    new NodeProcess(
                        program,
                        member.Id,
                        member.Url,
                        arguments,
                        environment,
                        Path.Combine(folder, $"{member.Id}.out")
                    )
                    {
                        Launcher = setup.LauncherOf?.Invoke(member.Id) ?? [],
                    }
                );
            }

            return group;
        }
        catch
        {
            await group.DisposeAsync();
            throw;
        }
    }

    /// <summary>The first replica has no zone, so a follower feeds it. The others share one without a voter.</summary>
    private static string[] MembershipOf(int replica, List<MemberAddress> founders, NodeSetup setup)
    {
        if (replica < 0 || replica >= setup.Replicas)
        {
            // Each node may reach the others by different addresses, and they must still form one cluster.
            return ["--members", string.Join(',', founders), "--cluster-id", "00000000c4a05c4a"];
        }

        var through = founders[replica % founders.Count].Url.GetLeftPart(UriPartial.Authority);
        return replica == 0 ? ["--replica", "--join", through] : ["--replica", "--join", through, "--zone", "far"];
    }

    /// <summary>Stops the nodes and unmounts the disks. A failure with one does not skip the others.</summary>
    public async ValueTask DisposeAsync()
    {
        var failures = new List<Exception>();
        foreach (var part in _all.Cast<IAsyncDisposable>().Concat(Volumes))
        {
            try
            {
                await part.DisposeAsync();
            }
            catch (Exception failure) when (failure is HarnessException or IOException or InvalidOperationException)
            {
                failures.Add(failure);
            }
        }

        if (failures.Count > 0)
        {
            throw new HarnessException(
                $"not everything could be cleaned up: {string.Join("; ", failures.Select(each => each.Message))}"
            );
        }
    }
}

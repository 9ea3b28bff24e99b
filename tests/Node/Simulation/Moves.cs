using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// Follows the committed steps of moves, and checks their fences. A client notices a broken fence only if a crash or a
/// switch of threads falls into one short moment.
/// </summary>
internal sealed class Moves(SimulatedCluster cluster, World world)
{
    private readonly Dictionary<SimulatedTable, TableLayout> _layouts = [];

    /// <summary>Gets the present and the next owners of the moves that a commit starts or ends.</summary>
    public Action<IReadOnlyList<SimulatedNode>>? OnStep { get; set; }

    /// <summary>Looks for steps in what the leader has just committed.</summary>
    public void NoteCommit(NodeProcess leader)
    {
        using var log = leader.Host.Store.Read();
        foreach (var table in cluster.Tables.Where(table => table.Copies > 0))
        {
            var known = leader.Node.Tables.FindLeaderless(table.Name)!;
            var layout = PlacementRows.Find(log, known, log.Position.Revision)!;
            var steps = _layouts
                .GetValueOrDefault(table, layout)
                .Partitions.Zip(layout.Partitions, (before, after) => (Before: before, After: after))
                .Where(step => step.Before.Version != step.After.Version)
                .ToList();
            _layouts[table] = layout;
            foreach (var (move, _) in steps.Where(step => step.After.Owners.SequenceEqual(step.Before.Next)))
            {
                CheckSources(known.Created, table, move);
            }

            if (steps.Count > 0)
            {
                var disks = steps.SelectMany(step => step.Before.AllDisks.Union(step.After.AllDisks));
                OnStep?.Invoke([.. disks.Select(disk => cluster[disk.Node])]);
            }
        }
    }

    /// <summary>A response that has waited for the disk reports no older layout than that disk has by then.</summary>
    public void CheckResponse(NodeProcess process, byte[] body, byte[] frame)
    {
        var (_, requests) = ReplicaFrames.DecodeRequests(body);
        var (_, responses) = ReplicaFrames.DecodeResponses(frame.AsMemory(Frame.HeadLength), requests.Length);
        foreach (var (request, response) in requests.Zip(responses))
        {
            if (request.Kind == ReplicaRequestKind.Layout)
            {
                // The response has a layout only if that is newer than the one which the request names.
                var newer = response.Record.Span[sizeof(ulong)..];
                var reported = newer.IsEmpty ? (long)request.Argument : TableLayout.VersionOf(newer);
                if (reported < StoredVersion(process.Node.Local.Open(), StorageKeys.TableOf(request.StorageKey)))
                {
                    world.Fail($"a response of {process.Host} reports an older layout than its disk has");
                }
            }
        }
    }

    private static long StoredVersion(LocalReplica replica, long table) =>
        replica.LayoutOf(table) is { } stored ? TableLayout.VersionOf(stored) : 0;

    /// <summary>When a move is complete, each former owner has that move on its disk.</summary>
    private void CheckSources(long id, SimulatedTable table, PartitionLayout move)
    {
        foreach (var disk in move.Owners)
        {
            if (!cluster.LacksDisk && cluster[disk.Node].RunningReplica is { } replica && replica.Origin == disk.Id)
            {
                world.Require(
                    StoredVersion(replica, id) >= move.Version,
                    $"a move of {table} is complete, and the disk of its source {disk.Node} does not know of it"
                );
            }
        }
    }
}

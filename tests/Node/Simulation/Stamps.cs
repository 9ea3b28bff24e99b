using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// Checks that a node which stamps a version has the earlier writes of that origin to the row on its disk. The stamp
/// claims to have seen them. A client loses a write to a false claim only if the write's read phase misses it too.
/// </summary>
internal sealed class Stamps(SimulatedCluster cluster, World world)
{
    private readonly Dictionary<byte[], RowWrites> _rows = new(KeysByBytes.Instance);

    /// <summary>Checks an entry of a replica's log, before its store has it.</summary>
    public void CheckEntry(NodeProcess process, ReadOnlyMemory<byte> entry) =>
        ReplicaEntry.Read(
            entry.Span,
            (kind, key, record) =>
            {
                if (kind == ReplicaChangeKind.Put)
                {
                    CheckRecord(process, key.ToArray(), record.ToArray());
                }
            }
        );

    private void CheckRecord(NodeProcess process, byte[] storageKey, byte[] record)
    {
        // With the rule "newest", a stamp claims nothing.
        var id = StorageKeys.TableOf(storageKey);
        var table = cluster.Tables.Find(one => process.Node.Tables.FindLeaderless(one.Name)?.Created == id);
        if (table is not { KeepsVersions: true })
        {
            return;
        }

        var row = ReplicaRecord.Read(record);
        var (stored, deleted) = _rows.GetValueOrDefault(storageKey, RowWrites.None);

        // A writer stores its version before it sends it. So a stamp that no disk has had is this node's.
        foreach (var stamp in row.Versions.Select(version => version.Stamp).Where(stamp => !stored.Has(stamp)))
        {
            // A deleted write may be missing, because a sweep forgets its tombstone.
            var known = ReplicaRecord.Read(process.Host.FindRecord(storageKey)).Seen.With(deleted);
            var earlier = VersionVector.Of(stored.Origins.Where(one => one.Origin == stamp.Origin));
            world.Require(
                known.Covers(earlier),
                $"{process.Host} stamps a version in {table} with an origin whose earlier write its disk lacks"
            );
        }

        _rows[storageKey] = new RowWrites(
            Stored: stored.With(row.Seen),
            Deleted: Tombstones.IsDead(row, now: long.MaxValue) ? deleted.With(row.Seen) : deleted
        );
    }

    /// <summary>The writes of a row that any disk has had, and those of them that a tombstone has covered.</summary>
    private sealed record RowWrites(VersionVector Stored, VersionVector Deleted)
    {
        public static RowWrites None { get; } = new(VersionVector.Empty, VersionVector.Empty);
    }
}

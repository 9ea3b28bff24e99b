using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>Applies a log to rows while no node runs on them.</summary>
internal static class RowReplay
{
    private const int ReadBytes = 4 << 20;

    /// <summary>Applies the entries up to an index, which the caller treats as committed.</summary>
    public static void Apply(RowStore rows, IRaftLog log, long last)
    {
        while (rows.Applied.Index < last)
        {
            foreach (var entry in log.Read(rows.Applied.Index + 1, last, ReadBytes))
            {
                // Only commands change rows. Other entries are applied without a payload, to advance the position.
                _ = rows.Apply(entry.Index, entry.Term, entry.Kind == LogEntryKind.Command ? entry.Payload : default);
            }
        }
    }

    /// <summary>
    /// Replaces damaged rows from the node's own log, if that is sound and still begins with the first entry. The node
    /// has then lost nothing, and needs no other member.
    /// </summary>
    public static async Task<bool> TryReplaceAsync(StoreFolders folders, string data, SegmentedLogOptions options)
    {
        if (folders.Aside.FindEnd() is null)
        {
            return false;
        }

        var folder = folders.NextRows();
        try
        {
            await using var log = SegmentedLog.Open(Path.Combine(data, LogFolder.Name), options, static (_, _) => { });

            // The new rows must reach as far as the old ones did, or the node could accept a revoked token.
            var applied = Math.Max(
                new CommitMarker(LocalDisk.Instance, data).Read(log),
                PositionOf(folders.Current).Index
            );
            applied = Math.Max(applied, AccessJournal.LastIndexIn(folders.Current));
            if (log.FirstIndex > 1 || folders.Pointer.Index > 0 || applied == 0 || applied > log.LastIndex)
            {
                return false;
            }

            using var rows = RowStore.Open(folder);
            Apply(rows, log, applied);
        }
        catch (Exception failed) when (failed is LogFailedException or StorageException)
        {
            // The other members may still rebuild the node. A failing disk ends that attempt too.
            folders.Remove(folder);
            return false;
        }

        folders.SwitchToReplayed(folder);
        return true;
    }

    /// <summary>The position of rows that may be corrupt; the default if it can't be read.</summary>
    public static AppliedPosition PositionOf(string damagedRows)
    {
        try
        {
            return StoreProbe.PositionOfRows(damagedRows);
        }
        catch (StorageException)
        {
            return default;
        }
    }
}

using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class runs the operations on placed tables, which are spread over the members. This part is <c>raftctl backup
/// load</c>, the last step of a restore. A restore starts with a single node, on which those tables' rows may not fit,
/// so it can leave them out. Such a table would look empty, and therefore rejects requests until its rows are loaded
/// from the same backup. That backup's time is stored in the table's layout (<see cref="TableLayout.AwaitedBackup"/>).
/// The command sends the rows in batches, and each goes through <c>RejectBackup</c> and then <c>LoadAsync</c>.
/// </content>
internal sealed partial class Placement
{
    /// <summary>
    /// Checks that rows are from the backup that the restored tables wait for. Returns the reason if they are not, and
    /// otherwise null.
    /// </summary>
    /// <param name="rows">
    /// One batch of the backup's rows. The backup's first row is a header: it has the table id 0, and its record is the
    /// backup's time in ticks. A batch without that row passes.
    /// </param>
    public string? RejectBackup(IReadOnlyList<StoredReplicaRow> rows)
    {
        // A table's id is the revision that created it. All waiting tables wait for the same backup.
        var awaitedTicks = services
            .Tables.Placed.Select(table => services.Layouts.Of(table.Created)?.AwaitedBackup ?? TableLayout.NoBackup)
            .FirstOrDefault(ticks => ticks != TableLayout.NoBackup);
        var isOtherBackup =
            awaitedTicks != TableLayout.NoBackup
            && rows.Any(row => IsHeader(row) && !row.Record.SequenceEqual(BitConverter.GetBytes(awaitedTicks)));
        return isOtherBackup
            ? "this is not the last file of the backup that was restored: that file was made at "
                + $"{new DateTime(awaitedTicks, DateTimeKind.Utc):s}Z"
            : null;
    }

    /// <summary>
    /// Merges rows of a backup into the tables that wait for them, and skips those of other tables. A row without a key
    /// ends the wait of its table.
    /// </summary>
    /// <returns>How many rows were stored by a majority of their owners; null if any was not.</returns>
    public async Task<int?> LoadAsync(IReadOnlyList<StoredReplicaRow> rows, CancellationToken stop)
    {
        var tables = services
            .Tables.Placed.Where(table => services.Layouts.Of(table.Created) is { IsLoading: true })
            .ToDictionary(table => table.Created);
        var awaitedRows = rows.Where(row => tables.ContainsKey(StorageKeys.TableOf(row.StorageKey))).ToList();
        var dataRows = awaitedRows.Where(row => !IsEndMarker(row));
        var results = await Task.WhenAll(dataRows.Select(row => LoadRowAsync(TableOf(row), row, stop)));
        if (!Array.TrueForAll(results, result => result.IsReached))
        {
            // No table's wait ends, because a table must not start to serve requests while rows are missing.
            return null;
        }

        foreach (var table in awaitedRows.Where(IsEndMarker).Select(TableOf))
        {
            var hasEndedWait = await ChangeLayoutAsync(
                table,
                (layout, _) => layout with { AwaitedBackup = TableLayout.NoBackup },
                stop
            );
            if (!hasEndedWait)
            {
                return null;
            }
        }

        return results.Length;

        Table TableOf(StoredReplicaRow row) => tables[StorageKeys.TableOf(row.StorageKey)];
    }

    private static bool IsHeader(StoredReplicaRow row) => StorageKeys.TableOf(row.StorageKey) == 0;

    private static bool IsEndMarker(StoredReplicaRow row) => row.StorageKey.Length == StorageKeys.PrefixLength;

    /// <summary>Writes a row to its owners. A backup stores keys without a partition, so this adds it.</summary>
    private async Task<QuorumWriteResult> LoadRowAsync(Table table, StoredReplicaRow row, CancellationToken stop)
    {
        var storageKey = Partitions.StorageKeyOf(table, row.StorageKey.AsSpan(StorageKeys.PrefixLength));
        var write = ReplicaRequest.Write(storageKey, row.Record, services.BeginRead());
        var replica = await services.Local.OpenAsync(table.Created);
        return await quorums.WriteAsync(replica, write, options: default, read: null, stop);
    }
}

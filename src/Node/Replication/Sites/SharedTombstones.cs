using System.Buffers;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Removes the tombstones of shared tables, on the leader, once every site of the table has confirmed them and all
/// earlier writes of those sites have arrived. Age alone never removes one, because a site that is away would keep the
/// row.
/// <para>
/// Example: eu deletes a row at its revision 50. It forgets the tombstone once us has confirmed revision 50, and all
/// writes that us made up to the time of the delete have arrived at eu. The table then keeps only one version vector
/// for all its forgotten tombstones.
/// </para>
/// </summary>
/// <param name="local">This cluster.</param>
/// <param name="caughtUpHead">
/// Returns the head of a site's last page, if all its changes up to there have arrived; otherwise null.
/// </param>
internal sealed class SharedTombstones(LocalSite local, Func<string, PageHead?> caughtUpHead)
{
    private const int RecordsPerBatch = 5000;

    private readonly Dictionary<string, (long, long)> _sweptHorizons = new(StringComparer.Ordinal);

    /// <summary>
    /// Sweeps each table whose horizon (see <see cref="FindHorizons"/>) has changed since its last sweep.
    /// </summary>
    public async Task SweepAsync(CancellationToken stop)
    {
        foreach (
            var (table, horizon) in FindHorizons()
                .Where(found => _sweptHorizons.GetValueOrDefault(found.Table.Name) != found.Horizon)
        )
        {
            KeyRange? keys = SharedRows.KeysOf(table.Name);
            while (keys is { } rest)
            {
                var changes = new ArrayBufferWriter<byte>();
                keys = CollectForgettable(table, rest, horizon, changes);
                if (changes.WrittenCount > 0)
                {
                    _ = await local.ProposeAsync(
                        new Transaction(
                            [table.Requirement!.Value],
                            [],
                            [new Operation.MergeChanges(0, changes.WrittenMemory)],
                            []
                        ),
                        stop
                    );
                }

                stop.ThrowIfCancellationRequested();
            }

            _sweptHorizons[table.Name] = horizon;
        }
    }

    /// <summary>
    /// Finds each table's horizon: the revision that all its sites have confirmed, and the time before which all their
    /// writes are here. Tables that merge by columns are left out, because their deleted rows keep more than a
    /// tombstone.
    /// </summary>
    private List<(Table Table, (long Revision, long Time) Horizon)> FindHorizons()
    {
        using var rows = local.Store.Read();
        var self = OwnSite.Read(rows)?.Name;
        var found = new List<(Table, (long, long))>();
        foreach (
            var table in SitePageBuilder
                .SharedTables(rows, local.Definitions)
                .Where(static table => table.Definition.Conflicts != ConflictRule.Merge)
        )
        {
            var heads = table.Definition.Sites.Where(site => site != self).Select(caughtUpHead).ToList();
#if CHAOS
            if (Mutant.Is(SiteMutants.ForgetDeletesEarly))
            {
                found.Add((table, (rows.Position.Revision, long.MaxValue)));
                continue;
            }

#endif
            // A site's confirmation counts only if it has copied the current sharing of the table. Otherwise its link
            // has passed those revisions without applying the table's changes.
            if (
                heads.TrueForAll(head =>
                    head?.Tables.Any(advertised =>
                        advertised.Name == table.Name && advertised.Follows == table.Definition.Sharing.Base
                    ) == true
                )
            )
            {
                var confirmedByAll = heads.Min(static head => head!.Confirmed);
                var completeBefore = Math.Min(rows.Position.Time, heads.Min(static head => head!.Time));
                found.Add((table, (confirmedByAll, completeBefore)));
            }
        }

        return found;
    }

    /// <summary>Scans a batch of records, and writes a change for each tombstone that can be forgotten.</summary>
    /// <returns>The remaining keys; null for none.</returns>
    private KeyRange? CollectForgettable(
        Table table,
        KeyRange keys,
        (long Revision, long Time) horizon,
        ArrayBufferWriter<byte> changes
    )
    {
        using var rows = local.Store.Read();
        var scanned = 0;
        foreach (var row in rows.Range(SystemTables.Versions, keys, rows.Position.Revision))
        {
            if (scanned++ == RecordsPerBatch)
            {
                return keys with { Start = row.Key };
            }

            if (
                row.Revision <= horizon.Revision
                && SharedRecord.Read(row.Value) is { IsTombstone: true } record
                && SharedRows.LatestIn(record.Versions.Seen) < horizon.Time
            )
            {
                new SiteChange(SiteChangeKind.Forget, table.Name, row.Value).WriteTo(changes);
            }
        }

        return null;
    }
}

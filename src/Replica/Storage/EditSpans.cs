using System.Numerics;

namespace RaftCluster.Replica.Storage;

/// <summary>
/// Combines the edits of a row into its overlay, without reading all of them again whenever some are removed.
/// </summary>
/// <remarks>
/// This is a segment tree over the numbers of writes. A span of numbers in which the row has many edits is halved, and
/// its overlay is cached in the temporary table <c>spans</c>. After a removal, only the spans that overlap it are
/// combined again. SQLite rolls the cache back together with the edits.
/// <para>
/// An edit is what one of the device's writes did to the row, and an overlay is the effect of several edits in order.
/// For example, writes 1 to 127 have each edited the row, and the edit of write 1 is removed. The cached overlays of
/// 64 to 127 and of 32 to 63 still hold, so only the edits up to 31 are read again.
/// </para>
/// </remarks>
internal sealed class EditSpans(SqliteFile file)
{
    /// <summary>A span with at most this many edits of the row is neither halved nor cached.</summary>
    private const int FewEdits = 16;

    /// <summary>Combines a row's remaining edits. It must be called after every removal of edits.</summary>
    /// <param name="row">The row.</param>
    /// <param name="firstRemoved">The oldest write whose edit was removed.</param>
    /// <param name="lastRemoved">The newest such write.</param>
    /// <returns>The overlay and the newest write in it; null and 0 if no edit remains.</returns>
    public (RowOverlay? Overlay, long Newest) CombineAfterRemoval(ReplicaKey row, long firstRemoved, long lastRemoved)
    {
        if (
            file.Value("SELECT max(write) FROM edits WHERE tbl = $1 AND key = $2", row.Table, row.Key)
            is not long newest
        )
        {
            file.Run("DELETE FROM spans WHERE tbl = $1 AND key = $2", row.Table, row.Key);
            return (null, 0);
        }

        // A power of two gives the same spans every time.
        return (Combine(0, (long)BitOperations.RoundUpToPowerOf2((ulong)newest + 1) - 1), newest);

        RowOverlay? Combine(long first, long last)
        {
            if (!HasManyEdits(row, first, last))
            {
                return ReadEdits(row, first, last).Aggregate((RowOverlay?)null, Then);
            }

            var isUnchanged = last < firstRemoved || first > lastRemoved;
            if (isUnchanged && FindCached(row, first, last) is { } cached)
            {
                return cached;
            }

            var middle = first + ((last - first) / 2);
            var overlay = Then(Combine(first, middle), Combine(middle + 1, last))!;
            // A span that later writes can still fall into is not cached, so a new edit outdates nothing.
            if (last <= newest)
            {
                Cache(row, first, last, overlay);
            }

            return overlay;
        }
    }

    private static RowOverlay? Then(RowOverlay? earlier, RowOverlay? later) =>
        earlier is null || later is null ? earlier ?? later : earlier.Then(later);

    private bool HasManyEdits(ReplicaKey row, long first, long last) =>
        file.Value(
            "SELECT 1 FROM edits WHERE tbl = $1 AND key = $2 AND write BETWEEN $3 AND $4 LIMIT 1 OFFSET $5",
            row.Table,
            row.Key,
            first,
            last,
            FewEdits
        )
            is not null;

    private IEnumerable<RowOverlay> ReadEdits(ReplicaKey row, long first, long last) =>
        file.Query(
                """
                SELECT changed, value FROM edits WHERE tbl = $1 AND key = $2 AND write BETWEEN $3 AND $4
                ORDER BY write
                """,
                row.Table,
                row.Key,
                first,
                last
            )
            .Select(RowOverlay.Read);

    private RowOverlay? FindCached(ReplicaKey row, long first, long last) =>
        file.Query(
                "SELECT changed, value FROM spans WHERE tbl = $1 AND key = $2 AND first = $3 AND last = $4",
                row.Table,
                row.Key,
                first,
                last
            )
            .Select(RowOverlay.Read)
            .FirstOrDefault();

    private void Cache(ReplicaKey row, long first, long last, RowOverlay overlay) =>
        file.Run(
            "INSERT OR REPLACE INTO spans VALUES ($1, $2, $3, $4, $5, $6)",
            row.Table,
            row.Key,
            first,
            last,
            overlay.Changed,
            overlay.Value
        );
}

using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>
/// Keeps a batch from growing a row beyond its size limit. In a table that clusters share and merge column by column,
/// <see cref="SharedLimits"/> limits the elements of a row's sets and maps. It checks a patch against the stored row,
/// and so misses what earlier items of the batch add, which are proposed but not yet applied. This class counts the
/// bytes of those items for each row, and tells <see cref="BatchWrite"/> when a patch must wait for them.
/// </summary>
/// <param name="maximumBytes">How many bytes of such items may be unapplied before a patch.</param>
internal sealed class PendingGrowth(NodeServices node, long maximumBytes)
{
    // For each row, the length of the unapplied items that touch it. The key is in hex, so that it compares by value.
    private readonly Dictionary<(string Table, string Key), long> _bytes = [];
    private readonly Dictionary<string, bool> _isBounded = new(StringComparer.Ordinal);

    /// <summary>Counts the next item.</summary>
    /// <returns>Whether the items before it must be applied first.</returns>
    public bool Add(BatchItem item)
    {
        if (!item.Input.Then.Concat(item.Input.Else).Any(operation => IsBounded(operation.Table)))
        {
            return false;
        }

        var rows = item
            .Input.Touches()
            .Select(static row => (row.Table, Convert.ToHexString(row.Start.Span)))
            .Distinct()
            .ToList();
        var mustWait =
            item.Input.Then.Concat(item.Input.Else).Any(static operation => operation is MergePatchInput)
            && rows.Exists(row => _bytes.GetValueOrDefault(row) > maximumBytes);
        if (mustWait)
        {
            // The caller now waits for all earlier items, so none of them is pending any more.
            _bytes.Clear();
        }

        rows.ForEach(row => _bytes[row] = _bytes.GetValueOrDefault(row) + item.Length);
        return mustWait;
    }

    // Whether the table limits the size of its merged rows. The result is cached for the batch.
    private bool IsBounded(string table)
    {
        if (!_isBounded.TryGetValue(table, out var isBounded))
        {
            isBounded =
                table != TableNames.KeyValue
                && RequestRouter.Find(node, table) is { } found
                && SharedLimits.IsBounded(found.Definition);
            _isBounded[table] = isBounded;
        }

        return isBounded;
    }
}

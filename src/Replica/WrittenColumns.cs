namespace RaftCluster.Replica;

/// <summary>
/// The columns that the app has written with one <see cref="ReplicaRow{T}"/> as the base. A further write from the same
/// row is rebased on these values, so it neither conflicts with the app's own write nor adds to a sum again. Use only
/// under the store's lock.
/// </summary>
/// <remarks>
/// A change has the row as the app saw it (<c>Base</c>) and as it wrote it (<c>Value</c>; null for a delete). For
/// example, the app reads a sum of 10, writes 11, and then writes 12 from the same row. The second change is rebased on
/// 11, so it adds 1 and not 2.
/// </remarks>
internal sealed class WrittenColumns
{
    // The written columns, and their last values. A column that was removed is only in _names.
    private readonly HashSet<string> _names = new(StringComparer.Ordinal);
    private readonly RowJson _values = new(json: null);

    /// <summary>Rewrites a change as if the row had been read again.</summary>
    public ReplicaChange Rebase(ReplicaChange change, TableShape? shape)
    {
        if (_names.Count == 0)
        {
            return change;
        }

        if (change.Value is null)
        {
            // A delete is based on the row with all of the app's earlier writes.
            var last = new RowJson(change.Base).CopyColumns(_names, _values);
            return new ReplicaChange(change.Table, change.Key, last.ToBytes(), value: null);
        }

        // A set or a map (a merged column whose JSON is an array or an object) keeps its base, or the second write
        // would remove what the first has added.
        var replaced = _names.Where(name =>
            shape?.IsMerged(name) != true || _values[name] is not [(byte)'[' or (byte)'{', ..]
        );
        var baseRow = new RowJson(change.Base);
        var value = new RowJson(change.Value);
        var changed = baseRow.Differences(value);

        // CopyColumns changes baseRow in place: first into the new base, and then into the new value.
        var rebased = baseRow.CopyColumns(replaced, _values).ToBytes();
        return new ReplicaChange(change.Table, change.Key, rebased, baseRow.CopyColumns(changed, value).ToBytes());
    }

    /// <summary>Records a change that was stored with this row as its base.</summary>
    public void Add(ReplicaChange change)
    {
        if (change.Value is not null)
        {
            var value = new RowJson(change.Value);
            var changed = new RowJson(change.Base).Differences(value);
            _names.UnionWith(changed);
            _values.CopyColumns(changed, value);
        }
    }
}

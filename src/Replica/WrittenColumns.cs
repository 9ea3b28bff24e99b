namespace RaftCluster.Replica;

/// <summary>
/// The columns that the app has written with one <see cref="ReplicaRow{T}"/> as the base. A further write from the same
/// row is rebased on these values, so it neither conflicts with the app's own write nor adds to a sum again. Use only
/// under the store's lock.
/// </summary>
internal sealed class WrittenColumns
{
    private readonly HashSet<string> _names = new(StringComparer.Ordinal);
    private readonly RowJson _values = new(null);

    /// <summary>Rewrites a change as if the row had been read again.</summary>
    public ReplicaChange Rebase(ReplicaChange change, TableShape? shape)
    {
        if (_names.Count == 0)
        {
            return change;
        }

        if (change.Value is null)
        {
            var last = new RowJson(change.Base).CopyColumns(_names, _values);
            return new ReplicaChange(change.Table, change.Key, last.ToBytes(), null);
        }

        // A set or a map keeps its base, or the second write would remove what the first has added.
        var replaced = _names.Where(name =>
            shape?.IsMerged(name) != true || _values[name] is not [(byte)'[' or (byte)'{', ..]
        );
        var baseRow = new RowJson(change.Base);
        var value = new RowJson(change.Value);
        var changed = baseRow.Differences(value);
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

namespace RaftCluster.Replica;

/// <summary>
/// The columns that the app has written with one <see cref="ReplicaRow{T}"/> as the base. A further write from the same
/// row is rebased on these values, so it neither conflicts with the app's own write nor adds to a sum again. Call
/// <see cref="Rebase"/> and <see cref="Add"/> only under the store's lock.
/// </summary>
/// <remarks>
/// A change has the row as the app saw it (<c>Base</c>) and as it wrote it (<c>Value</c>; null for a delete). For
/// example, the app reads a sum of 10, writes 11, and then writes 12 from the same row. The second change is rebased on
/// 11, so it adds 1 and not 2.
/// <para>
/// A change that the app has made in place is in the read object, and in all later copies of that. So it becomes part
/// of what they are compared with. A change in a copy is in no other, and does not.
/// </para>
/// </remarks>
/// <param name="read">The row as it was read.</param>
internal sealed class WrittenColumns(byte[] read)
{
    // The written columns, and their last values. A column that was removed is only in _names.
    private readonly HashSet<string> _names = new(StringComparer.Ordinal);
    private readonly RowJson _values = new(json: null);

    // The columns that were changed in place, each with the number of the last edit that did so.
    private readonly Dictionary<string, long> _inPlace = new(StringComparer.Ordinal);
    private volatile byte[] _seen = read;
    private long _edits;

    /// <summary>The row that was read, with the changes in place that have been stored since.</summary>
    public byte[] Seen => _seen;

    /// <summary>Describes a new patch by the columns in which its value differs from two objects.</summary>
    /// <param name="copied">From the read object as it is now.</param>
    /// <param name="changedSinceRead">From the read object as it was at first.</param>
    public Edit Begin(HashSet<string> copied, HashSet<string> changedSinceRead) =>
        new(Interlocked.Increment(ref _edits), copied, changedSinceRead);

    /// <summary>Rewrites a change as if the row had been read again.</summary>
    /// <exception cref="InvalidOperationException">It may be meant to undo an earlier write, or to keep it.</exception>
    public ReplicaChange Rebase(ReplicaChange change, TableShape? shape)
    {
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
        var (baseRow, value, edit) = (BaseOf(change), new RowJson(change.Value), change.Edit!);
        var changed = baseRow.Differences(value);

        // A value without changes may undo a copy's write. A copy that lacks a change in place may predate it.
        var unclear =
            changed.Count == 0
                ? _names.FirstOrDefault(name => !_values[name].AsSpan().SequenceEqual(value[name]))
                : changed.Find(name =>
                    _inPlace.ContainsKey(name) && edit.Copied.Contains(name) && !edit.ChangedSinceRead.Contains(name)
                );
        if (unclear is not null)
        {
            throw new InvalidOperationException(
                $"An earlier patch from the same read has changed the column '{unclear}' of the row '{change.Key}', "
                    + "and this value may be meant to undo that or to keep it. Nothing was stored. Read the row again."
            );
        }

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
            var changed = BaseOf(change).Differences(value);
            _names.UnionWith(changed);
            _values.CopyColumns(changed, value);

            var edit = change.Edit!;
            var inPlace = changed.FindAll(name => !edit.Copied.Contains(name));
            inPlace.ForEach(name => _inPlace[name] = edit.Number);
            _seen = new RowJson(_seen).CopyColumns(inPlace, value).ToBytes();
        }
    }

    /// <summary>A patch's base, with the earlier changes in place that were not yet stored when it was made.</summary>
    private RowJson BaseOf(ReplicaChange patch) =>
        new RowJson(patch.Base).CopyColumns(
            _inPlace.Where(column => column.Value < patch.Edit!.Number).Select(static column => column.Key),
            new RowJson(_seen)
        );

    /// <summary>A patch, as <see cref="Begin"/> describes it. The first of a read has the number 1.</summary>
    internal sealed record Edit(long Number, HashSet<string> Copied, HashSet<string> ChangedSinceRead);
}

using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// Builds one write of a <see cref="MergedRow"/>, a row whose columns are merged between replicas. The caller applies a
/// put, or any number of patches and changes of sums and sets, and then calls <see cref="End"/>. Whatever the write
/// does not change keeps the stamps of its earlier writers, so concurrent changes of other columns or items survive.
/// </summary>
/// <remarks>
/// Each column is stored in the form of its merge rule: a plain value with the stamp of its write (<c>Latest</c>), a
/// <c>Sum</c> with a part for each writer, or a set or a map (<c>Collection</c>) with stamps for each item. The result
/// is a branch: all columns as this write leaves them, and the version vector of the writes that it was built on.
/// <para>
/// A stamp is a write's time and its writer's id (origin). A version vector has the latest time of each origin, and
/// "has seen" all stamps up to those. A merge takes a value as removed if a branch has seen its stamp but lacks it.
/// </para>
/// <para>
/// This file has the steps of a write. <c>MergedEdit.Columns.cs</c> sets single columns, and
/// <c>MergedEdit.EarlierValues.cs</c> handles values that the row has from its past, or from its table's definition.
/// </para>
/// </remarks>
public sealed partial class MergedEdit
{
    /// <summary>The time of values that no writer chose, such as a default. Any write wins over it.</summary>
    internal const long BeforeWrites = 1;

    /// <summary>2^64 divided by the golden ratio. Adding it repeatedly spreads ids over the whole range.</summary>
    private const ulong WriterIdStep = 0x9E3779B97F4A7C15;

    private readonly MergedRow _row;

    // The merge rule of each column of the table; empty for a table without a schema.
    private readonly IReadOnlyDictionary<string, ColumnForm> _forms;

    // The row's columns, as this write changes them.
    private readonly ImmutableSortedDictionary<string, MergedColumn>.Builder _columns;

    // The sets and maps that this write has opened. End moves them into the columns.
    private readonly Dictionary<string, ItemIndex> _editedCollections = new(StringComparer.Ordinal);

    // The stamp that the caller gave, and the one that this write's values get. They are equal, unless an earlier write
    // of the same origin has expired (see WriterIdOf).
    private readonly Stamp _originalStamp;
    private readonly Stamp _writerStamp;

    // The version vector of the new branch: the writes that this one builds on, and itself.
    private VersionVector _seen;

    // The re-added sums whose former value is too long to convert, and which this write has not set.
    private HashSet<string>? _unconvertedSums;
    private bool _hasAddedTooMuch;

    /// <summary>Starts a write.</summary>
    /// <param name="row">The current row, without what has expired.</param>
    /// <param name="stamp">The write's stamp, later than all that the row has seen.</param>
    /// <param name="forms">The columns of its table; none for a table without a schema.</param>
    public MergedEdit(MergedRow row, in Stamp stamp, IReadOnlyDictionary<string, ColumnForm> forms)
    {
        _row = row;
        _originalStamp = stamp;
        _forms = forms;
        var builtOn = WritesToBuildOn(row);
        _writerStamp = Stamp.At(stamp.Time, WriterIdOf(stamp.Origin, row.Seen, builtOn));
        _seen = builtOn.With(_writerStamp);
        _columns = (row.Exists ? row.Columns : MergedRow.None.Columns).ToBuilder();
        var wasDeleted = !row.Exists && !row.Seen.Origins.IsEmpty;
        if (wasDeleted)
        {
            CancelRemovedValues();
        }
        else
        {
            ConvertReaddedColumns();
        }
    }

    /// <summary>
    /// Whether a put or a patch sets a sum to the given value. Otherwise the write adds the difference from the sum
    /// that its client has read, or from the current sum if there is no context.
    /// </summary>
    public bool AssignsSums { get; init; }

    /// <summary>
    /// Whether it always assigns a sum whose former number is too long to take a difference from. A shared table's
    /// older log entries must keep their effect, and count that number as 0.
    /// </summary>
    public bool AssignsOverLongNumbers { get; init; }

    /// <summary>Whether a put leaves such a number a plain value, until it writes one that a sum can have.</summary>
    public bool KeepsOverLongNumbers { get; init; }

    /// <summary>
    /// Whether a put restarts this writer's part of a sum, because a site may have forgotten an earlier one: see
    /// <see cref="SumParts.Restarted"/>.
    /// </summary>
    internal bool RestartsParts { get; init; }

    /// <summary>
    /// Whether a sum has too many digits, from <see cref="Add"/> or from the time when its column had another rule.
    /// The caller rejects such a write.
    /// </summary>
    public bool HasOverflowed => _hasAddedTooMuch || _unconvertedSums is { Count: > 0 };

    /// <summary>The step of <see cref="PatchPaths"/> that did not match. The caller rejects such a write.</summary>
    public PathMismatch? Mismatch { get; private set; }

    /// <summary>Writes the complete row.</summary>
    /// <param name="json">The row, a JSON object.</param>
    /// <param name="read">
    /// What the client has read, so that only its changes are written; null to compare with the current row.
    /// </param>
    /// <param name="named">The columns that count as written even if unchanged, each with its named entries.</param>
    public void Put(ReadOnlyMemory<byte> json, ReadContext? read = null, ILookup<string, string?>? named = null)
    {
        // The context helps only if the row exists, and the context lists the values that were read. That of a large
        // row does not. But then the caller has checked that the row is still as it was read (IsUsableFor), so the
        // current row serves as well.
        read = _row.Exists && read is { HasCells: true } ? read : null;
        var specified = new HashSet<string>(StringComparer.Ordinal);
        using var row = JsonIdentity.Parse(json);
        foreach (
            var member in row.RootElement.ValueKind == JsonValueKind.Object ? row.RootElement.EnumerateObject() : []
        )
        {
            specified.Add(member.Name);
            if (named?.Contains(member.Name) == true)
            {
                SetNamed(member.Name, member.Value, named[member.Name]);
                continue;
            }

            // Not explicit: a value that is unchanged keeps its old stamp.
            Set(member.Name, member.Value, read, isExplicit: false);
        }

        RemoveOmittedColumns(specified, read);
    }

    /// <summary>
    /// Creates a missing row from its defaults, so that patches and additions have a row to change. If two writers do
    /// so concurrently, the defaults count once: with the default 10, two additions of 1 give 12, not 22.
    /// </summary>
    /// <param name="json">The row, a JSON object.</param>
    public void CreateFromDefaults(ReadOnlyMemory<byte> json)
    {
        using var row = JsonIdentity.Parse(json);
        foreach (var member in row.RootElement.EnumerateObject())
        {
            var name = member.Name;
            var value = member.Value;
            var isFirstWrite = _row.Seen.Origins.IsEmpty;
            switch (RuleOf(name).For(value))
            {
                case ColumnRule.Sum:
                    // The default is the sum's base, which all writers share, rather than this writer's own part. The
                    // sum shows as many decimal places as the default.
                    _columns[name] = SumOf(name)
                        .WithDefaultBase(JsonIdentity.BytesOf(value))
                        .WithScaleOf(JsonIdentity.BytesOf(value), _writerStamp);
                    break;
                case ColumnRule.Newest when isFirstWrite:
                    // The default gets the earliest time, so that any concurrent write of the column beats it. A row
                    // that was deleted can't do that: a surviving branch may have seen a later stamp of this writer,
                    // and the merge would take the default as removed.
                    _columns[name] = new MergedColumn.Latest(
                        Stamp.At(BeforeWrites, _writerStamp.Origin),
                        JsonIdentity.BytesOf(value).ToArray()
                    );
                    break;
                default:
                    Set(name, value, read: null, isExplicit: true);
                    break;
            }
        }
    }

    /// <summary>Merges JSON into the row (RFC 7396).</summary>
    /// <param name="json">The patch, a JSON object.</param>
    public void Patch(ReadOnlyMemory<byte> json)
    {
        using var patch = JsonIdentity.Parse(json);
        foreach (var member in patch.RootElement.EnumerateObject())
        {
            var name = member.Name;
            var value = member.Value;
            // A null removes a column only in a table without a schema. With a schema, null is the column's new value.
            if (value.ValueKind == JsonValueKind.Null && _forms.Count == 0)
            {
                _columns.Remove(name);
            }
            else if (value.ValueKind != JsonValueKind.Object)
            {
                Set(name, value, read: null, isExplicit: true);
            }
            else if (RuleOf(name) == ColumnRule.Map)
            {
                PatchMembers(OpenCollection(name), value);
            }
            else
            {
                // An object in a plain column is patched as one value, so the latest write wins as a whole.
                _columns[name] = new MergedColumn.Latest(_writerStamp, Patched(VisibleValue(name), value));
            }
        }
    }

    /// <summary>Applies a valid <see cref="PathPatch"/>, which must be the write's only change.</summary>
    public void PatchPaths(ReadOnlyMemory<byte> json)
    {
        using var patch = JsonIdentity.Parse(json);
        var all = PathPatch.Read(patch.RootElement)!;
        Mismatch ??= PathPatch.FindOtherCase(_columns.Keys, all, depth: 0, name => VisibleValue(name) is not null);
        foreach (var steps in all.GroupBy(static step => step.Path[0].Name!))
        {
            using var before = VisibleValue(steps.Key) is { } visible ? JsonIdentity.Parse(visible) : null;
            var patched = PathPatch.ApplyAt(before?.RootElement ?? default, steps, depth: 1, out var mismatch);
            Mismatch ??= mismatch;
            if (patched is null or [])
            {
                _columns.Remove(steps.Key);
                continue;
            }

            using var after = JsonIdentity.Parse(patched);
            SetNamed(steps.Key, after.RootElement, steps.Select(static step => step.Target.Entry));
        }
    }

    /// <summary>Adds to a sum.</summary>
    /// <returns>The new sum.</returns>
    public ReadOnlyMemory<byte> Add(string column, ReadOnlySpan<byte> amount)
    {
        var sum = SumOf(column).Plus(amount, _writerStamp);
        _hasAddedTooMuch |= !SumParts.IsWithinLimits(sum.Total());
        _columns[column] = sum;
        return sum.Format();
    }

    /// <summary>Takes all that a writer has added out of a sum, unless the column is no longer one.</summary>
    internal void CancelPart(string column, ulong origin)
    {
        if (_columns.GetValueOrDefault(column) is MergedColumn.Sum sum)
        {
            _columns[column] = sum.Cancelled(origin);
        }
    }

    /// <summary>Adds an element to a set. It survives a concurrent removal.</summary>
    public void AddElement(string column, ReadOnlyMemory<byte> element) =>
        OpenCollection(column).Set(NameOf(element), _writerStamp, memberValue: default);

    public void RemoveElement(string column, ReadOnlyMemory<byte> element) =>
        OpenCollection(column).Remove(NameOf(element));

    /// <summary>
    /// Finishes the write, and returns the new row. That has one branch if all readers understand branches, or if the
    /// row had branches before. Otherwise it has the older form, with one set of columns.
    /// </summary>
    /// <param name="head">The metadata to store with the columns.</param>
    /// <param name="mayBranch">Whether all readers of the row understand branches.</param>
    public MergedRow End(ReadOnlyMemory<byte> head, bool mayBranch)
    {
        foreach (var (name, items) in _editedCollections)
        {
            _columns[name] = items.ToColumn();
        }

        // The row covers all that it had seen, and this write under both of its stamps. The new branch covers only what
        // this write was built on.
        var seen = _row.Seen.With(_seen).With(_originalStamp);
        if (mayBranch || _row.IsBranched)
        {
            return MergedRow.Of(
                seen,
                _originalStamp,
                [new Branch(_writerStamp, head, _seen, _columns.ToImmutable())],
                _row.Sums
            );
        }

        ConvertToUnbranched();
        return new MergedRow(seen, [_writerStamp], _originalStamp, head, _columns.ToImmutable());
    }

    /// <summary>The earlier writes that a new write of the row will have seen.</summary>
    /// <remarks>
    /// For a deleted row these are all its writes, because the new one replaces everything. For a live row, they are
    /// only those that its columns come from. Example: of the concurrent writes A and B, A has expired here, so the new
    /// write lacks A's values. Elsewhere, a write C has built on A, and still has them. If the new write had seen A,
    /// its merge with C would take those values as removed.
    /// </remarks>
    private static VersionVector WritesToBuildOn(MergedRow row) => row.Exists ? row.SeenByWrites : row.Seen;

    private static ItemName NameOf(ReadOnlyMemory<byte> element) =>
        new(JsonIdentity.Of(element), Encoding.UTF8.GetString(element.Span));

    /// <summary>
    /// Removes the columns that a put omits. With a context, it keeps what may have been written after the client's
    /// read: all sums, sets and maps, and each plain value whose stamp the client has not seen.
    /// </summary>
    private void RemoveOmittedColumns(HashSet<string> specified, ReadContext? read)
    {
        foreach (var (name, column) in _columns.Where(column => !specified.Contains(column.Key)).ToList())
        {
            if (read is null || (column is MergedColumn.Latest latest && read.Seen.Has(latest.Stamp)))
            {
                _columns.Remove(name);
            }
        }
    }

    /// <summary>Prepares the columns for the older form without branches.</summary>
    private void ConvertToUnbranched()
    {
        // The older form does not store how many decimal places a sum shows.
        foreach (var (name, column) in _columns.Where(static column => column.Value is MergedColumn.Sum).ToList())
        {
            _columns[name] = ((MergedColumn.Sum)column).WithoutScale();
        }

        // Without branches, a column that is merely left out would return with the next merge. So it is stored as
        // removed, cleared or empty.
        foreach (var (name, column) in _row.Columns.Where(column => !_columns.ContainsKey(column.Key)))
        {
            _columns[name] = column switch
            {
                MergedColumn.Latest { Json: not null } => new MergedColumn.Latest(_writerStamp, Json: null),
                MergedColumn.Sum sum => sum.Cleared(_seen),
                MergedColumn.Collection collection => MergedColumn.Collection.None(collection.IsMap),
                _ => column,
            };
        }
    }

    /// <summary>The id under which an origin writes a row. It is the origin itself, except in one rare case.</summary>
    /// <remarks>
    /// Example: A adds "x" to a set at time 5. That branch expires here, while a concurrent one of B keeps the row
    /// alive. At time 9, A writes again, built only on B's branch. With the id A, the new branch's version vector would
    /// have {A: 9}, which also covers time 5. If a write on another replica has built on the old branch, a merge with
    /// it would conclude that A has removed "x". So A writes under the next id of a fixed sequence instead.
    /// </remarks>
    private static ulong WriterIdOf(ulong origin, VersionVector seenByRow, VersionVector builtOn)
    {
        var writerId = origin;
        while (HasWriteOutside(builtOn, seenByRow, writerId))
        {
            writerId = unchecked(writerId + WriterIdStep);
        }

        return writerId;
    }

    // Whether the row has seen a write of this id on which the new write is not built.
    private static bool HasWriteOutside(VersionVector builtOn, VersionVector seenByRow, ulong writerId)
    {
        foreach (var (origin, lastWrite) in seenByRow.Origins)
        {
            if (origin == writerId && !builtOn.Has(Stamp.At(lastWrite, origin)))
            {
                return true;
            }
        }

        return false;
    }

    private ColumnRule RuleOf(string name) => _forms.GetValueOrDefault(name).Rule;

    private ReadOnlyMemory<byte>? VisibleValue(string name) => MergedColumn.VisibleValue(_columns, _forms, name);
}

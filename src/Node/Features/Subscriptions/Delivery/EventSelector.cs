using System.Globalization;
using System.IO.Hashing;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Decides which changes are events of a subscription, and assigns each event its lane. Events of one lane are
/// delivered in order. Not thread-safe.
/// </summary>
/// <param name="definition">
/// The subscription. <c>Where</c> filters rows by their columns, <c>Changed</c> lists the columns of which an update
/// must change one, and <c>By</c> is the column whose value chooses the lane in place of the key.
/// </param>
internal sealed class EventSelector(string name, SubscriptionDefinition definition, Definitions tables)
{
    private readonly ExpiryEvents _expiries = new(name);
    private readonly byte[] _table = Encoding.UTF8.GetBytes(definition.Table ?? "");
    private readonly byte[][] _changedColumns = [.. definition.Changed.Select(Encoding.UTF8.GetBytes)];
    private readonly byte[]? _orderColumn = definition.By is null ? null : Encoding.UTF8.GetBytes(definition.By);

    // The last event's table, so that consecutive events share one string.
    private string _lastTable = "";
    private OwnSite? _localSite;

    // A change is filtered under the definition that its table had then, so that every leader selects the same events.
    // Bind builds the filter for a revision, and reuses it while it can. These are the revisions of the last change
    // (say 50), and of the table's definition at that time (say 20). Both are -1 before the first change.
    private long _boundRevision = -1;
    private long _boundDefinition = -1;
    private RowFilter? _filter;

    // Gives a stored row the columns of that table definition, as a read would.
    private RowShape? _shape;

    // Whether that definition has all columns that the subscription names.
    private bool _columnsExist = true;

    // Whether selecting an event or its lane needs the row's value, and not only its key.
    private bool ReadsRows => !definition.Where.IsEmpty || _changedColumns.Length > 0 || _orderColumn is not null;

    /// <summary>
    /// Whether the filter can evaluate the rows of a revision. It can't when the table had lost a column that the
    /// subscription names, and still lacks it: the filter would then drop every event, so the reader stops there.
    /// </summary>
    public bool CanEvaluate(Func<IRowReader> view, long revision)
    {
        if (!ReadsRows)
        {
            return true;
        }

        var rows = view();
        Bind(rows, revision);
        if (_columnsExist)
        {
            return true;
        }

        // A column was missing at that revision. If the table has it now, or no longer exists, waiting can't help.
        return tables.Find(rows, definition.Table!, rows.Position.Revision) is not { } current
            || definition.CheckColumns(current.Definition) is null;
    }

    /// <summary>The event for the iterator's current change; null when the change is filtered out.</summary>
    /// <param name="rows">Returns a view that is not older than the iterator's.</param>
    public EventMetadata? Select(IChangeIterator change, Func<IRowReader> rows)
    {
        // The names of system tables start with a dollar sign, and no subscription covers them.
        if (change.Table[0] == '$')
        {
            return null;
        }

        var site = change.ReadSite();
        // By default, changes that other sites made to a shared table are left out. The site is null for any other
        // table.
        if (site is not null && !definition.IncludesOtherSites && !IsOwn(change, site, rows))
        {
            return null;
        }

        var lane = (ulong?)LaneOf(change.Table, change.Key);
        if (ReadsRows)
        {
            var isDelete = change.Kind == ChangeOperation.Delete;
            var row = isDelete ? change.ReadBefore() : change.ReadAfter();
            var comparesColumns = change.Kind == ChangeOperation.Update && _changedColumns.Length > 0;
            var beforeUpdate = comparesColumns ? change.ReadBefore() : null;
            // A deleted row is filtered as it was just before the delete, under the definition of that time.
            Bind(rows(), isDelete ? change.Revision - 1 : change.Revision);
            lane = FilterAndChooseLane(row, beforeUpdate, lane!.Value);
        }

        _lastTable = Ascii.Equals(change.Table, _lastTable) ? _lastTable : Encoding.UTF8.GetString(change.Table);
        var op = SubscriptionDefinition.NameOf(change.Kind);
        return lane is null
            ? null
            : new EventMetadata(change.Time, op, _lastTable, change.Key.ToArray(), site, lane.Value)
            {
                HasExpired = change.ExactKind == ChangeOperation.Expire,
            };
    }

    /// <summary>
    /// The event for one of the initial rows, which a subscription can deliver before any change; null when the row is
    /// filtered out.
    /// </summary>
    public EventMetadata? Select(IRowReader rows, string table, Row row, long revision, long time)
    {
        var lane = (ulong?)LaneOf(Encoding.UTF8.GetBytes(table), row.Key.Span);
        if (ReadsRows)
        {
            Bind(rows, revision);
            lane = FilterAndChooseLane(row, beforeUpdate: null, lane!.Value);
        }

        return lane is null
            ? null
            : new EventMetadata(time, EventMetadata.Snapshot, table, row.Key.ToArray(), Site: null, lane.Value);
    }

    /// <summary>
    /// Whether this cluster made a change of a shared row, which was written under the name <paramref name="site"/>.
    /// </summary>
    private bool IsOwn(IChangeIterator change, string site, Func<IRowReader> rows)
    {
        _localSite ??= OwnSite.Read(rows());
        if (
            _localSite is not null
            && change.Kind == ChangeOperation.Delete
            && _expiries.IsReassigned(rows(), change, site, _localSite.Name)
        )
        {
            return site != _localSite.Name;
        }

        if (_localSite is null || site != _localSite.Name)
        {
            return false;
        }

        // This cluster may have replaced a lost one of the same name, which has delivered the events of its own writes
        // already. So those writes are left out when other sites copy them here. A delete always counts, because the
        // expiry of an old row is a new event.
        if (_localSite.NamedTime is not { } named || change.Kind == ChangeOperation.Delete)
        {
            return true;
        }

        return !IsFromLostCluster(change, rows, named);
    }

    /// <summary>
    /// Whether another site has sent a write that was made before this cluster took its name. The row's record of
    /// versions tells both. If that record is gone, this is false, so that the event is delivered rather than dropped.
    /// </summary>
    private static bool IsFromLostCluster(IChangeIterator change, Func<IRowReader> rows, long namedTime)
    {
        var recordKey = SharedRows.RecordKeyOf(Encoding.UTF8.GetString(change.Table), change.Key);
        var view = rows();
        if (
            change.Revision < view.OldestRevision
            || view.Get(SystemTables.Versions, recordKey, change.Revision) is not { } record
        )
        {
            return false;
        }

        var cameFromOtherSite = SharedRecord.SenderOf(record.Value.Span) != 0;
        return cameFromOtherSite && SharedRows.LatestTimeIn(SharedRecord.Read(record.Value).Versions.Seen) < namedTime;
    }

    /// <summary>
    /// A key's lane: a hash of table and key, or the one lane 0 if all events are delivered in order.
    /// </summary>
    private ulong LaneOf(ReadOnlySpan<byte> table, ReadOnlySpan<byte> key) =>
        definition.HasTotalOrder ? 0 : XxHash3.HashToUInt64(key, (long)XxHash3.HashToUInt64(table));

    /// <summary>Applies the options <c>Where</c>, <c>Changed</c> and <c>By</c> to a row.</summary>
    /// <returns>The event's lane; null when the filters leave it out.</returns>
    private ulong? FilterAndChooseLane(Row? row, Row? beforeUpdate, ulong laneOfKey)
    {
        if (row is null)
        {
            // The history is gone. The event stays, so that the subscription reports the loss.
            return laneOfKey;
        }

        try
        {
            var shaped = _shape!.Apply(row.Value);
            if (!_filter!.Accepts(shaped.Span))
            {
                return null;
            }

            if (beforeUpdate is not null && !HasChangedColumn(_shape.Apply(beforeUpdate.Value), shaped))
            {
                return null;
            }

            // Rows with the same value in the ordering column share a lane. A row without a value keeps its key's lane.
            var order = _orderColumn is null ? "null"u8 : RowFilter.Member(shaped, _orderColumn).Span;
            return order.SequenceEqual("null"u8) ? laneOfKey : LaneOfValue(order);
        }
        catch (Exception unreadable) when (unreadable is JsonException or InvalidOperationException)
        {
            // A row that no filter can read is delivered rather than dropped.
            return laneOfKey;
        }
    }

    /// <summary>Equal values share a lane, however their JSON is written: 7 and 7.0, or an escaped letter.</summary>
    private static ulong LaneOfValue(ReadOnlySpan<byte> json)
    {
        // The normalized text; null if the JSON is in normal form already, or is neither a string nor a number.
        string? plain = null;
        if (json[0] == '"')
        {
            plain = json.Contains((byte)'\\') ? $"\"{Core.Changes.EventFields.TextOf(json)}\"" : null;
        }
        else if (decimal.TryParse(json, NumberStyles.Float, CultureInfo.InvariantCulture, out var exact))
        {
            plain = exact.ToString("0.############################", CultureInfo.InvariantCulture);
        }
        else if (double.TryParse(json, NumberStyles.Float, CultureInfo.InvariantCulture, out var huge))
        {
            plain = huge.ToString("R", CultureInfo.InvariantCulture);
        }

        return XxHash3.HashToUInt64(plain is null ? json : Encoding.UTF8.GetBytes(plain));
    }

    private bool HasChangedColumn(ReadOnlyMemory<byte> before, ReadOnlyMemory<byte> after) =>
        _changedColumns.Any(column =>
            !JsonValues.Holds(RowFilter.Member(before, column), Comparison.Equal, RowFilter.Member(after, column))
        );

    // Builds the filter and the row shape for the table's definition at a revision, unless they are already built for
    // it.
    private void Bind(IRowReader rows, long revision)
    {
        if (_boundRevision == revision)
        {
            return;
        }

        // For a compacted revision, the oldest readable definition is used. A missing definition has the revision 0.
        var readable = Math.Max(revision, rows.OldestRevision);
        var definitionRevision = rows.Get(SystemTables.Tables, _table, readable)?.Revision ?? 0;

        // Look the definition up only if it has changed. The node caches one definition for each table, so each lookup
        // of an older one would parse it again.
        if (_boundDefinition != definitionRevision)
        {
            var table = tables.Find(rows, definition.Table!, readable);
            var columns = table?.Definition ?? TableDefinition.Free;
            var wheres = definition.Where.Select(Where.Parse);
            _shape = new RowShape(columns);
            _columnsExist = definition.CheckColumns(columns) is null;
            if (RowFilter.Bind(wheres!, columns, out _filter) is not null)
            {
                // Binding failed, because a column came later or had another type then. So bind to the definition
                // without columns (Free), under which the type of each row's own value decides.
                _ = RowFilter.Bind(wheres!, TableDefinition.Free, out _filter);
            }
        }

        _boundRevision = revision;
        _boundDefinition = definitionRevision;
    }
}

using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Devices;

/// <summary>
/// Builds the transaction for a device's upload, a batch of writes that it made offline, from the tables' definitions
/// on the leader. It checks access and types for each write. An invalid write is recorded in the transaction as
/// rejected, and does not stop the others. Everything that depends on rows is left to the state machine.
/// </summary>
/// <remarks>
/// To bind a write is to validate its rows, and to convert them to the form that the log entry carries. Each row has a
/// base, as the device saw it, and a value, as the device left it. The state machine merges the difference. It can't
/// parse table definitions, so the entry also carries the columns of each table, and generated values such as UUIDs.
/// </remarks>
/// <param name="space">Collects what the writes reserve of the caller's quota of stored bytes.</param>
internal sealed class UploadBinding(
    RequestContext request,
    UploadInput input,
    IRowReader rows,
    StoredBytes.Reservation space
)
{
    /// <summary>
    /// The maximum number of bytes that definitions and generated values may add to an upload's entry.
    /// </summary>
    private const int MaxAddedBytes = 2 << 20;

    private const int MaxDetailLength = 300;

    /// <summary>
    /// The quota of a token that is not an administrator's: the number of its devices, and the bytes of their stored
    /// rejections.
    /// </summary>
    private const long MaximumDevices = 100_000;
    private const long MaximumOutcomeBytes = 2 << 20;

    private static readonly byte[] _null = "null"u8.ToArray();

    // The time for generated defaults, fixed for the whole upload.
    private readonly DefaultsContext _defaults = request.CaptureMoment();

    // Every table that a row named; null for a missing one. The transaction requires that none of them has changed.
    private readonly OrderedDictionary<string, Table?> _lookedUpTables = new(StringComparer.Ordinal);

    // The tables whose columns the upload carries. A row refers to its table by the index in this list.
    private readonly OrderedDictionary<string, UploadTable> _tables = new(StringComparer.Ordinal);

    // The rows for which an earlier write of this upload has been counted against the quota of stored bytes.
    private readonly HashSet<(int Table, string Key)> _reservedRows = [];

    // The bytes that definitions and generated values have added so far, at most MaxAddedBytes.
    private long _addedBytes;

    public Transaction Bind()
    {
        var rejected = ImmutableArray.CreateBuilder<UploadRejection>();
        var writes = ImmutableArray.CreateBuilder<UploadedWrite>(input.Writes.Length);
        foreach (var write in input.Writes)
        {
            var bound = new List<UploadRow>(write.Rows.Length);
            var rejection = BindWrite(write, bound);
            if (rejection is var (kind, detail))
            {
                // The rows bound so far give the index of the row that failed. A rejected write keeps its position,
                // without rows.
                rejected.Add(new UploadRejection(writes.Count, bound.Count, kind, Shortened(detail), Columns: []));
                bound.Clear();
            }

            writes.Add(new UploadedWrite(write.Wins, [.. bound]));
        }

        var upload = new Operation.Upload(
            SenderWithQuota(),
            request.Node.Options.MaxValue,
            [.. _tables.Values],
            writes.MoveToImmutable(),
            [.. rejected]
        );

        // The transaction applies only if no definition has changed, and each missing table is still missing (revision
        // 0). Otherwise a node that is behind could store "table absent" for a table that exists.
        var required = _lookedUpTables.Select(static table =>
            table.Value?.Requirement ?? new TableRequirement(table.Key, Revision: 0)
        );
        return new Transaction([.. required], If: [], Then: [upload], Else: []);
    }

    private static string Shortened(string detail) =>
        detail.Length <= MaxDetailLength ? detail : string.Concat(detail.EnumerateRunes().Take(MaxDetailLength)) + "…";

    /// <summary>
    /// Checks what needs no definition: the table's name, the key, and the JSON kinds. Returns the error, or null.
    /// </summary>
    private static string? CheckForm(UploadRowInput row) =>
        row switch
        {
            { Table: TableNames.KeyValue } =>
                "uploads can't write to kv, because it has no columns to merge: use a table",
            _ when (
                    TableChecks.Check("table", row.Table)
                    ?? TableChecks.CheckWritable("table", row.Table)
                    ?? Keys.Check("key", row.Key, mayBeEmpty: false, row.Table)
                )
                    is { } problem => problem.Detail,
            { Base: null, Value: null } => "base and value must not both be null",
            { Base.ValueKind: not JsonValueKind.Object } => "base must be a JSON object, or null for an insert",
            { Value.ValueKind: not JsonValueKind.Object } => "value must be a JSON object, or null for a delete",
            _ => null,
        };

    /// <summary>
    /// Checks only the columns that changed, so that an app may continue to send a column that was removed.
    /// </summary>
    private static ValidationError? CheckColumns(TableDefinition definition, JsonElement? baseRow, JsonElement value)
    {
        Dictionary<string, JsonElement>? baseColumns = null;
        foreach (var member in value.EnumerateObject())
        {
            var columnIndex = definition.IndexOf(member.Name);
            if (columnIndex >= 0 && RowInput.Check(definition.Columns[columnIndex], member.Value) is null)
            {
                continue;
            }

            // The value is invalid, or its column is unknown. That is accepted if the device has not changed it: the
            // base has the same value, or it is a null in an unknown column that the base lacks.
            var isUnknownColumn = columnIndex < 0;
            baseColumns ??=
                baseRow?.EnumerateObject().ToDictionary(static inBase => inBase.Name, static inBase => inBase.Value)
                ?? [];
            var isUnchanged = baseColumns.TryGetValue(member.Name, out var old)
                ? JsonElement.DeepEquals(old, member.Value)
                : isUnknownColumn && member.Value.ValueKind == JsonValueKind.Null;
            if (!isUnchanged)
            {
                return isUnknownColumn
                    ? definition.UnknownColumn(member.Name)
                    : RowInput.Check(definition.Columns[columnIndex], member.Value);
            }
        }

        // Finally, limit the number of items in the row's sets and maps.
        return SharedLimits.CheckRow(definition, value, SharedLimits.MaxItems);
    }

    private static bool IsGenerated(Column column) => column.Default is ColumnDefault.Now or ColumnDefault.Uuid;

    // Converts a row's JSON to its stored form. A base is converted too, because it may be the device's own earlier
    // write. Empty stands for null: the base of an insert, or the value of a delete.
    private static byte[] TextOf(TableDefinition definition, JsonElement? json) =>
        json is { } value ? RowInput.TextOf(definition, value) : [];

    /// <summary>The device's id and the upload's number, with the token's quota; null without a device id.</summary>
    private UploadSender? SenderWithQuota()
    {
        if (input.Sender is not { } sender)
        {
            return null;
        }

        // There is no quota without authentication, or for an administrator.
        if (request.Caller is not { Right: not Right.Admin } caller)
        {
            return sender;
        }

        return sender with
        {
            Limit = new DeviceQuota(caller.Name, MaximumDevices, MaximumOutcomeBytes),
        };
    }

    // Validates the rows of one write and adds them to the list. Returns the first rejection, or null.
    private (RejectionKind, string)? BindWrite(UploadWriteInput write, List<UploadRow> bound)
    {
        // The rows seen so far, to find duplicates. A single row needs no set.
        var seenRows = write.Rows.Length > 1 ? new HashSet<(string, string)>() : null;
        foreach (var row in write.Rows)
        {
            if (CheckForm(row) is { } error)
            {
                return (RejectionKind.Malformed, error);
            }

            if (RequestAccess.CheckKeys(request, TouchedKeys.Row(row.Table, row.Key, writes: true)) is { } forbidden)
            {
                return (RejectionKind.Forbidden, forbidden.Detail);
            }

            if (seenRows?.Add((row.Table, Encoding.UTF8.GetString(row.Key))) == false)
            {
                return (RejectionKind.Malformed, "the write names this row twice");
            }

            if (BindRow(row, bound) is { } rejection)
            {
                return rejection;
            }
        }

        return StoredBytes.AppliesTo(request) ? Reserve(bound) : null;
    }

    // Reserves a write's growth in the caller's quota of stored bytes. If it does not fit, only this write is rejected
    // and not the whole upload, so that the device's deletes still arrive and free space.
    private (RejectionKind, string)? Reserve(List<UploadRow> bound)
    {
        var growths = bound.Where(static row => !row.Value.IsEmpty).Select(GrowthOf);
        var reserved = request.Node.StoredBytes.Reserve(request, growths);
        space.Add(reserved.Dispose);
        if (reserved.Rejection is not { } full)
        {
            return null;
        }

        // The rejection names the write's first row.
        bound.Clear();

        // Older devices know no code for an exceeded quota. So this uses TooLarge, and the detail names the cause.
        return (RejectionKind.TooLarge, $"quota-exceeded: {full.Detail}");
    }

    private RowGrowth GrowthOf(UploadRow row)
    {
        // Only the upload's first write to a row is compared with the stored row. Later ones count in full, so that no
        // stored row is parsed twice.
        var table = _tables.GetAt(row.Table).Value;
        var isFirst = _reservedRows.Add((row.Table, Encoding.UTF8.GetString(row.Key.Span)));
        var stored = isFirst ? rows.Get(table.Name, row.Key.Span, rows.Position.Revision) : null;
        return new(table.Name, row.Key, MergeGrowth.Of(table, row, stored?.Value ?? default), Replaces: false);
    }

    // Checks a row against its table, and adds the table's columns to the upload if they are not there yet.
    private (RejectionKind, string)? BindRow(UploadRowInput row, List<UploadRow> bound)
    {
        if (!_lookedUpTables.TryGetValue(row.Table, out var table))
        {
            _lookedUpTables[row.Table] = table = request.Node.Definitions.Find(rows, row.Table, rows.Position.Revision);
        }

        if (table?.Definition is not { } definition)
        {
            return (RejectionKind.TableAbsent, TableChecks.Absent(row.Table).Detail);
        }

        if (definition.Leaderless is not null)
        {
            return (
                RejectionKind.Malformed,
                $"{row.Table} is a leaderless table, and uploads require a table with a leader"
            );
        }

        // A free table has no declared columns, so there is nothing to check or to generate.
        byte[] generated = [];
        if (!definition.IsFree && row.Value is { } value)
        {
            if (CheckColumns(definition, row.Base, value) is { } fault)
            {
                return (RejectionKind.Malformed, Rejections.OfInput(fault.In("value")).Detail);
            }

            generated = Generate(definition);
        }

        var isListed = _tables.ContainsKey(row.Table);
        var added = generated.Length + (isListed ? 0 : LengthOf(definition));
        if (_addedBytes + added > MaxAddedBytes)
        {
            return (
                RejectionKind.TooLarge,
                "the table definitions and column defaults that the upload needs exceed 2 MiB"
            );
        }

        _addedBytes += added;
        if (!isListed)
        {
            _tables[row.Table] = new UploadTable(
                row.Table,
                definition.IsFree ? default(ImmutableArray<TableColumn>) : [.. definition.Columns.Select(ColumnOf)],
                MakesKeys: definition.Key == TableKey.Revision
            );
        }

        bound.Add(
            new UploadRow(
                _tables.IndexOf(row.Table),
                row.Key,
                TextOf(definition, row.Base),
                TextOf(definition, row.Value),
                generated
            )
        );
        return null;
    }

    /// <summary>About how many bytes a table's columns add to the upload's entry.</summary>
    private static long LengthOf(TableDefinition definition)
    {
        const long OverheadOfColumn = 16;
        return definition.IsFree
            ? 0
            : definition.Columns.Sum(static column =>
                OverheadOfColumn
                + column.Utf8Name.Length
                + (column.ValueInOlderRows?.Length ?? 0)
                + ((column.Default as ColumnDefault.Constant)?.Json.Length ?? 0)
            );
    }

    private TableColumn ColumnOf(Column column)
    {
        // The state machine does not parse definitions, so the column's type travels as a bit mask of the JSON kinds
        // that it accepts.
        var kinds = Enum.GetValues<JsonValueKind>().Where(column.Type.Accepts).Sum(static kind => 1 << (int)kind);

        // The JSON for a row that omits the column. It is empty if the column is required, or its value is generated.
        var byDefault = column.Default switch
        {
            ColumnDefault.Constant constant => constant.Json,
            null when column.Nullable => _null,
            _ => [],
        };

        // Without a device id, retries are not recognized and would add to a sum again. So every column then takes the
        // newest value.
        return new TableColumn(
            column.Name,
            input.Sender is null ? ColumnRule.Newest : column.Merge,
            (byte)(kinds | (column.Nullable ? 1 << (int)JsonValueKind.Null : 0)),
            column.ValueInOlderRows,
            byDefault,
            IsGenerated(column)
        );
    }

    // Generates the timestamps and UUIDs that columns have as defaults, as a JSON object.
    private byte[] Generate(TableDefinition definition) =>
        !definition.Columns.Any(IsGenerated)
            ? []
            : JsonText.Write(json =>
            {
                json.WriteStartObject();
                foreach (var column in definition.Columns.Where(IsGenerated))
                {
                    json.WriteString(
                        column.Utf8Name,
                        column.Default is ColumnDefault.Now ? _defaults.Now : _defaults.NewUuid()
                    );
                }

                json.WriteEndObject();
            });
}

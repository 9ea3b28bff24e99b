using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Api;

/// <summary>
/// The operation that adds to a number: <c>{"op":"add","key":"a","by":1}</c>. In the table <c>kv</c> the number is the
/// row's whole value. In other tables it is one column of the row.
/// </summary>
/// <remarks>
/// A column can be dropped, and added again with another type. Old rows then still store values of the former type,
/// which reads hide. An add should treat such a hidden value as missing too.
/// </remarks>
internal sealed class AddInput(OperationHead head, Operation.Add parsed) : OperationInput(head)
{
    public override Operation Parsed => parsed;

    public override LeaseChoice Lease => new(Id: 0, parsed.TtlMs);

    public static AddInput Read(ObjectReader reader, OperationHead head)
    {
        var key = reader.RequiredKey(head.Table);
        var column = reader.Text("column");
        var amount = ReadAmount(reader);
        if (column is null && TableNames.HasObjects(head.Table))
        {
            reader.Fail("column", "is missing: specify the column to add to");
        }

        if (column is not null && Column.CheckName(column) is { } error)
        {
            reader.Fail("column", error);
        }

        return new(head, new Operation.Add(head.Table, key, column, amount) { TtlMs = reader.Ttl(reader.Text("ttl")) });
    }

    /// <summary>
    /// Validates the add against its table's definition, and completes the operation to propose. Returns the error, or
    /// null.
    /// </summary>
    public override ValidationError? Bind(Table table, DefaultsContext moment, out Operation bound)
    {
        bound = parsed;
        if (parsed.Column is not { } column || table.Definition.IsFree)
        {
            // There is nothing to check: the whole value is the number, or the table has no defined columns.
            return null;
        }

        var mayCreate = table.Definition.MayHaveOnly(column);
        bound = parsed with
        {
            // An add creates a missing row only if a row with just this column is valid.
            MustExist = !mayCreate,
            NewRow = mayCreate ? NewRowOf(table.Definition, column) : default,
            // A row that is older than the column starts from the value that reads show in it.
            Missing = AsOperand(table.Definition.EarlierOf(column)),
            Hides = HiddenIn(table.Definition.Find(column)),
        };
        return CheckColumnIsNumeric(table.Definition, column);
    }

    public override void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows)
    {
        var added = (OperationResult.Added)result;
        json.WritePropertyName("value");
        json.WriteRawValue(added.Value.Span, skipInputValidation: true);
        WriteVersion(json, revision, added.Version);
    }

    /// <summary>
    /// A new row stores its nulls in the columns with a constant default. Otherwise it would pass for a row that is
    /// older than such a column, once that is dropped and restored. In a merged row of a shared table, a stored null
    /// would compete with the other sites' values.
    /// </summary>
    private static byte[] NewRowOf(TableDefinition definition, string added)
    {
        var nulls = definition
            .Columns.Where(column => column.Name != added && column.Default is ColumnDefault.Constant)
            .ToList();
        return nulls.Count == 0 || definition is { Sites.IsEmpty: false, Conflicts: ConflictRule.Merge }
            ? []
            : JsonText.Write(json =>
            {
                json.WriteStartObject();
                nulls.ForEach(column => json.WriteNull(column.Utf8Name));
                json.WriteEndObject();
            });
    }

    /// <summary>A value that is too long for the entry is no number, so a short text fails in the same rows.</summary>
    private static ReadOnlyMemory<byte> AsOperand(ReadOnlyMemory<byte> json) =>
        json.Length <= Operation.Add.MaxOperandLength ? json : "\"\""u8.ToArray();

    private static byte[] ReadAmount(ObjectReader reader)
    {
        if (reader.Optional("by") is not { } by)
        {
            return "1"u8.ToArray();
        }

        if (by.ValueKind != JsonValueKind.Number)
        {
            reader.Fail("by", $"is {ColumnTypes.Describe(by)}: a number is expected");
        }

        return JsonText.Of(by);
    }

    /// <summary>
    /// Which stored values of a number column are hidden. Only a column that was added to an existing table can have
    /// any, and such a column is nullable or has a value for older rows.
    /// </summary>
    private static HiddenValues HiddenIn(Column? column) =>
        column switch
        {
            { Type.Json: JsonValueKind.Number, Nullable: true } => HiddenValues.OtherTypes,
            // Reads show the value for older rows in place of a stored null too.
            { Type.Json: JsonValueKind.Number, ValueInOlderRows: not null } => HiddenValues.OtherTypesAndNull,
            { Nullable: false, ValueInOlderRows: not null } => HiddenValues.Null,
            _ => HiddenValues.None,
        };

    private static ValidationError? CheckColumnIsNumeric(TableDefinition definition, string column)
    {
        var at = definition.IndexOf(column);
        if (at < 0)
        {
            return definition.UnknownColumn(column) with { Path = "column" };
        }

        if (definition.Columns[at].Type.Accepts(JsonValueKind.Number))
        {
            return null;
        }

        return new ValidationError(
            "column",
            $"'{column}' is of type {definition.Columns[at].Type}: nothing can be added to it"
        );
    }
}

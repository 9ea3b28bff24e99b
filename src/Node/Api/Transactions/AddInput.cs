using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The operation that adds to a number: <c>{"op":"add","key":"a","by":1}</c>.</summary>
internal sealed class AddInput(OperationHead head, Operation.Add parsed) : OperationInput(head)
{
    public override Operation Parsed => parsed;

    public override LeaseChoice Lease => new(Id: 0, parsed.TtlMs);

    /// <summary>Parses the operation's members.</summary>
    public static AddInput Read(ObjectReader reader, OperationHead head)
    {
        var key = reader.RequiredKey(head.Table);
        var column = reader.Text("column");
        var amount = ReadAmount(reader);
        if (column is null && TableNames.HasObjects(head.Table))
        {
            reader.Fail("column", "is missing: a row has several");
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

        // A row may hold a value from a dropped column of the same name, which reads hide. Only a newer entry format
        // makes an add ignore it too. Use that format only if the cluster has it already, because an add must not raise
        // the state version.
        var supportsHiddenValues = Writable.At(moment.StateVersion).HiddenSummands;
        bound = parsed with
        {
            // An add creates a missing row only if a row with just this column is valid.
            MustExist = !table.Definition.MayHaveOnly(column),
            // A row that is older than the column starts from the value that reads show in it.
            Missing = table.Definition.EarlierOf(column),
            Hides = supportsHiddenValues ? HiddenIn(table.Definition, column) : HiddenValues.None,
        };
        return CheckSummand(table.Definition, column);
    }

    public override void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows)
    {
        var added = (OperationResult.Added)result;
        json.WritePropertyName("value");
        json.WriteRawValue(added.Value.Span, skipInputValidation: true);
        WriteVersion(json, revision, added.Version);
    }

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
    /// Which stored values the add must ignore, because reads hide them. Only a column that was added later can have
    /// such values. Such a column is either nullable, so that only values of other types are hidden, or it has a value
    /// for earlier rows, which replaces a stored null too.
    /// </summary>
    private static HiddenValues HiddenIn(TableDefinition definition, string column) =>
        (definition.IndexOf(column) is >= 0 and var at ? definition.Columns[at] : null) switch
        {
            { Type.Json: JsonValueKind.Number, Nullable: true } => HiddenValues.OtherTypes,
            { Type.Json: JsonValueKind.Number, ValueInOlderRows: not null } => HiddenValues.OtherTypesAndNull,
            _ => HiddenValues.None,
        };

    private static ValidationError? CheckSummand(TableDefinition definition, string column)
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

using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.Node.Api;

/// <summary>
/// A parsed condition of a transaction: <c>{"table":"kv","key":"a","revision":5,"op":"eq"}</c>. Its subject, the thing
/// that it tests, is one of revision, version, created, exists, value (or value64), or a column's value.
/// </summary>
/// <remarks>
/// It is built in two stages. <c>Read</c> checks what the JSON alone shows. The checks that need the table's definition
/// are left to the function <c>Bind</c>, which the methods <c>On*</c> create.
/// The table <c>kv</c> has bytes as values, which are compared bytewise with a JSON string, and numerically with a JSON
/// number. All other tables have JSON objects as rows (<c>HasObjects</c>).
/// </remarks>
/// <param name="Path">Its path in the request body, for errors.</param>
/// <param name="Key">The key of the row that it tests.</param>
/// <param name="Bind">Builds the conditions to propose, once the table is known.</param>
internal sealed record ConditionInput(string Path, string Table, byte[] Key, Binding<IReadOnlyList<Condition>> Bind)
{
    private static readonly string[] _subjects =
    [
        "revision",
        "version",
        "created",
        "exists",
        "value",
        "value64",
        "column",
    ];

    /// <summary>
    /// Whether it compares a revision or a version. Each cluster that shares a table counts those by itself.
    /// </summary>
    public bool ComparesHistory { get; private init; }

    public static ValidationError? Read(JsonElement json, string path, out ConditionInput condition)
    {
        var reader = new ObjectReader(json);
        var table = TableOf(reader);
        var key = reader.RequiredKey(table);
        var comparison = ReadComparison(reader);
        var subject = Subject(reader);
        if (comparison.IsColumnOnly() && subject is not (null or "column"))
        {
            reader.Fail("op", $"can't be {reader.Text("op")} in a condition on {subject}: it applies only to a column");
        }

        var comparesAmount =
            subject == "value" && !TableNames.HasObjects(table) && reader.Kind("value") == JsonValueKind.Number;
        Binding<IReadOnlyList<Condition>>? bind = null;
        if (comparesAmount)
        {
            bind = Always(Condition.OnAmount(table, key, comparison, JsonText.Of(reader.Optional("value")!.Value)));
        }
        else if (subject is not null)
        {
            bind = OnSubject(reader, subject, table, key, comparison);
        }

        // The reader collects errors, and End adds one for an unknown member. After an error, bind may be null, and the
        // caller must not use the condition.
        reader.End();
        condition = new ConditionInput(path, table, key, bind!)
        {
            ComparesHistory = subject is "revision" or "version" or "created",
        };
        return reader.Fault?.In(path);
    }

    /// <summary>Reads the name of a table; the default is <c>kv</c>.</summary>
    public static string TableOf(ObjectReader reader)
    {
        var table = reader.Text("table") ?? TableNames.KeyValue;
        if (TableChecks.Check("table", table) is not null)
        {
            reader.Fail("table", $"is not a valid table name: {TableNames.Form}");
        }

        return table;
    }

    /// <summary>The name of the member that is tested; null unless there is exactly one.</summary>
    private static string? Subject(ObjectReader reader)
    {
        var present = _subjects.Where(reader.Has).ToList();
        // With a column, the value is what the column is compared with, and not a second subject.
        if (present.Contains("column"))
        {
            present.Remove("value");
        }

        if (present.Count == 1)
        {
            return present[0];
        }

        reader.Fail(
            present.Count == 0 ? "" : present[1],
            present.Count == 0
                ? $"specifies nothing to check: it needs one of {string.Join(", ", _subjects)}"
                : $"can't be combined with {present[0]}: a condition checks one thing"
        );
        return null;
    }

    private static Comparison ReadComparison(ObjectReader reader)
    {
        if (!reader.Has("op"))
        {
            return Comparison.Equal;
        }

        if (!Where.TryParse(reader.Text("op"), out var comparison))
        {
            reader.Fail("op", $"must be one of {string.Join(", ", Where.Operators)}");
        }

        return comparison;
    }

    private static Binding<IReadOnlyList<Condition>> OnSubject(
        ObjectReader reader,
        string subject,
        string table,
        byte[] key,
        Comparison comparison
    )
    {
        switch (subject)
        {
            case "exists":
                if (comparison is not (Comparison.Equal or Comparison.NotEqual))
                {
                    reader.Fail("op", "must be eq or ne in a condition on exists");
                }

                return Always(
                    Condition.OnNumber(table, key, ConditionSubject.Exists, comparison, reader.Flag(subject) ? 1 : 0)
                );
            case "revision":
                return OnNumber(reader, subject, ConditionSubject.Revision, table, key, comparison);
            case "version":
                return OnNumber(reader, subject, ConditionSubject.Version, table, key, comparison);
            case "created":
                return OnNumber(reader, subject, ConditionSubject.Created, table, key, comparison);
            case "column":
                return OnColumn(reader, key, comparison);
            default:
                // The subject is value or value64.
                return TableNames.HasObjects(table)
                    ? OnRow(reader, key, comparison)
                    : Always(Condition.OnValue(table, key, comparison, OpaqueValue.Read(reader)));
        }
    }

    /// <summary>Binds a condition that does not depend on the table's definition.</summary>
    private static Binding<IReadOnlyList<Condition>> Always(Condition condition) =>
        Binding.Always<IReadOnlyList<Condition>>([condition]);

    private static Binding<IReadOnlyList<Condition>> OnNumber(
        ObjectReader reader,
        string name,
        ConditionSubject subject,
        string table,
        byte[] key,
        Comparison comparison
    ) => Always(Condition.OnNumber(table, key, subject, comparison, reader.Integer(name, 0, long.MaxValue) ?? 0));

    private static Binding<IReadOnlyList<Condition>> OnColumn(ObjectReader reader, byte[] key, Comparison comparison)
    {
        var column = reader.Text("column") ?? "";
        if (Column.CheckName(column) is { } error)
        {
            reader.Fail("column", error);
        }

        if (!reader.Has("value"))
        {
            reader.Fail("value", "is missing: specify the value to compare the column with");
        }

        var value = reader.Optional("value");
        return (Table table, out IReadOnlyList<Condition> bound) =>
        {
            bound = [];
            // A free table has no declared columns, so any name is valid there.
            if (!table.Definition.IsFree && table.Definition.IndexOf(column) < 0)
            {
                return table.Definition.UnknownColumn(column) with { Path = "column" };
            }

            var type = table.Definition.TypeOf(column);
            if (Operands.CheckColumn(type, comparison) is { } unfit)
            {
                return new ValidationError("column", unfit);
            }

            var operand = Operands.TypeOf(type, comparison).TextOf(value!.Value);
            var fault = comparison switch
            {
                Comparison.In => Operands.ReadList(type, value.Value, out operand) is { } wrong
                    ? new ValidationError("", wrong)
                    : null,
                Comparison.Prefix when value.Value.ValueKind != JsonValueKind.String => new ValidationError(
                    "",
                    "must be a string"
                ),
                Comparison.Prefix or Comparison.Contains => null,
                _ => CheckType(table.Definition, column, value.Value),
            };
            bound = [CompareColumn(table, key, column, comparison, operand)];
            return fault?.In("value");
        };
    }

    /// <summary>A row equals an object when each column does. A column that the object lacks must be null.</summary>
    private static Binding<IReadOnlyList<Condition>> OnRow(ObjectReader reader, byte[] key, Comparison comparison)
    {
        if (reader.Has("value64"))
        {
            reader.Fail("value64", "applies only to kv: the rows of other tables are JSON objects");
        }

        if (comparison != Comparison.Equal)
        {
            reader.Fail("op", "must be eq to compare a whole row; for other operators, compare single columns");
        }

        var value = reader.Optional("value") ?? default;
        return (Table table, out IReadOnlyList<Condition> bound) =>
        {
            bound = [];
            if (table.Definition.IsFree)
            {
                return new ValidationError(
                    "value",
                    "can't be compared with a whole row in a table without defined columns: use column to compare "
                        + "single fields"
                );
            }

            var fault = RowInput.CheckObject(value) ?? CheckColumns(table.Definition, value);
            bound = fault is null ? AllColumns(table, key, value) : [];
            return fault?.In("value");
        };
    }

    private static ValidationError? CheckColumns(TableDefinition definition, JsonElement row)
    {
        foreach (var member in row.EnumerateObject())
        {
            var fault =
                definition.IndexOf(member.Name) < 0
                    ? definition.UnknownColumn(member.Name)
                    : CheckType(definition, member.Name, member.Value)?.In(JsonPaths.Member("", member.Name));
            if (fault is not null)
            {
                return fault;
            }
        }

        return null;
    }

    /// <summary>The conditions that the row exists, and that each of its columns equals the object's member.</summary>
    private static List<Condition> AllColumns(Table table, byte[] key, JsonElement row)
    {
        var conditions = new List<Condition> { Condition.From(table.Name, key, Precondition.Exists)! };
        foreach (var column in table.Definition.Columns)
        {
            conditions.Add(
                CompareColumn(
                    table,
                    key,
                    column.Name,
                    Comparison.Equal,
                    row.TryGetProperty(column.Name, out var value) ? column.Type.TextOf(value) : "null"u8.ToArray()
                )
            );
        }

        return conditions;
    }

    /// <summary>
    /// A condition on one column. A row that is older than the column, or has a hidden value in it, is compared by the
    /// value that readers see.
    /// </summary>
    private static Condition CompareColumn(
        Table table,
        byte[] key,
        string column,
        Comparison comparison,
        byte[] operand
    ) =>
        Condition.OnColumn(table.Name, key, column, comparison, operand, table.Definition.EarlierOf(column)) with
        {
            Hides = table.Definition.Find(column)?.Hidden ?? ValueKinds.None,
        };

    /// <summary>Rejects a comparison with a value of the wrong type, which is surely a mistake.</summary>
    private static ValidationError? CheckType(TableDefinition definition, string column, JsonElement value)
    {
        if (definition.IsFree || value.ValueKind == JsonValueKind.Null)
        {
            return null;
        }

        return definition.TypeOf(column).Check(value, column) is { } wrong ? new ValidationError("", wrong) : null;
    }
}

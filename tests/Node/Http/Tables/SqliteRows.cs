using Microsoft.Data.Sqlite;

namespace RaftCluster.Tests.Node.Http;

/// <summary>JSON rows in SQLite, and the SQL for the filters and orders that the manual describes.</summary>
internal sealed class SqliteRows : IDisposable
{
    // The results of KindOf, which ascend in the order of a sort.
    private const int TextKind = 3;
    private const int ArrayKind = 4;

    private readonly SqliteConnection _connection = new("Data Source=:memory:");

    public SqliteRows()
    {
        _connection.Open();
        _ = Query("CREATE TABLE t (id TEXT PRIMARY KEY, doc TEXT NOT NULL)");
    }

    public static string Literal(string text) => $"'{text.Replace("'", "''", StringComparison.Ordinal)}'";

    /// <summary>The condition for one filter.</summary>
    /// <param name="field">The column, or a dotted name.</param>
    /// <param name="op">The operator, as the API spells it.</param>
    /// <param name="operands">The values as JSON: one, except for <c>in</c>.</param>
    /// <param name="hasType">Whether the column has one type, so that 5 does not also stand for "5".</param>
    public static string Where(string field, string op, string[] operands, bool hasType)
    {
        var json = JsonOf(field);
        if (op == "in")
        {
            return $"(0{string.Concat(operands.Select(each => $" OR {Compare(json, "IS", Literal(each))}"))})";
        }

        var operand = hasType ? Literal(operands[0]) : Loosely(json, operands[0]);
        var element = $"({json} -> e.fullkey)";
        return op switch
        {
            "eq" => Compare(json, "IS", operand),
            "ne" => $"NOT {Compare(json, "IS", operand)}",
            "lt" => Compare(json, "<", operand),
            "le" => Compare(json, "<=", operand),
            "gt" => Compare(json, ">", operand),
            "ge" => Compare(json, ">=", operand),
            "prefix" => $"({KindOf(json)} = {TextKind} AND substr({ValueOf(json)}, 1, length({ValueOf(operand)})) "
                + $"= {ValueOf(operand)})",
            _ => $"({KindOf(json)} = {ArrayKind} AND EXISTS (SELECT 1 FROM json_each({json}) e WHERE "
                + $"{Compare(element, "IS", Loosely(element, operands[0]))}))",
        };
    }

    /// <summary>The terms that sort by a field.</summary>
    public static string[] OrderBy(string field)
    {
        var json = JsonOf(field);
        return [KindOf(json), $"CASE WHEN {KindOf(json)} < {ArrayKind} THEN {ValueOf(json)} END"];
    }

    /// <summary>The row with only these columns; the whole row for none.</summary>
    public static string Select(string[] columns) =>
        columns.Length == 0
            ? "doc"
            : "(SELECT json_group_object(e.key, json(doc -> e.fullkey)) FROM json_each(doc) e "
                + $"WHERE e.key IN ({string.Join(',', columns.Select(Literal))}))";

    public void Put(string key, string value) => _ = Query($"REPLACE INTO t VALUES ({Literal(key)}, {Literal(value)})");

    public void Delete(string condition) => _ = Query($"DELETE FROM t WHERE {condition}");

    /// <summary>Runs a statement whose results, if it has any, have two columns.</summary>
    public List<(string Key, string Value)> Query(string sql)
    {
        using var command = _connection.CreateCommand();
        command.CommandText = sql;
        using var reader = command.ExecuteReader();
        List<(string Key, string Value)> rows = [];
        while (reader.Read())
        {
            rows.Add((reader.GetString(0), reader.GetString(1)));
        }

        return rows;
    }

    public void Dispose() => _connection.Dispose();

    private static string JsonOf(string field) => $"coalesce(doc -> '$.{field}', 'null')";

    private static string ValueOf(string json) => $"({json} ->> '$')";

    private static string KindOf(string json) =>
        $"(CASE json_type({json}) WHEN 'null' THEN 0 WHEN 'false' THEN 1 WHEN 'true' THEN 1 WHEN 'integer' THEN 2 "
        + $"WHEN 'real' THEN 2 WHEN 'text' THEN {TextKind} WHEN 'array' THEN {ArrayKind} ELSE 5 END)";

    private static string Compare(string left, string op, string right) =>
        $"({KindOf(left)} = {KindOf(right)} AND {ValueOf(left)} {op} {ValueOf(right)})";

    /// <summary>Against a string, an operand that is not a string counts as its own text.</summary>
    private static string Loosely(string json, string operand) =>
        operand.StartsWith('"')
            ? Literal(operand)
            : $"(CASE WHEN {KindOf(json)} = {TextKind} THEN '\"{operand}\"' ELSE {Literal(operand)} END)";
}

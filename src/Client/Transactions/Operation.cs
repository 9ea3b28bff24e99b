using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// An operation of a <see cref="Transaction"/>. Create single-row operations with <see cref="RowAddress"/>, and range
/// operations with this class.
/// </summary>
public abstract class Operation
{
    private readonly string _name;
    private readonly Action<Utf8JsonWriter> _write;

    private protected Operation(string name, Action<Utf8JsonWriter> write)
    {
        _name = name;
        _write = write;
    }

    private protected Operation(Operation same)
        : this(same._name, same._write) { }

    /// <summary>Reads up to 1,000 rows, including the effects of earlier operations in the transaction.</summary>
    /// <param name="table">Their table.</param>
    /// <param name="query">The rows to read. Filters and indexes are not supported.</param>
    public static Operation<RangeResult> Range(string table, RangeQuery query)
    {
        var write = Writing(table, query);
        return new(
            "range",
            writer =>
            {
                write(writer);
                if (query.Limit is { } limit)
                {
                    writer.WriteNumber("limit", limit);
                }

                if (query.KeysOnly)
                {
                    writer.WriteBoolean("keys", true);
                }

                if (query.Descending)
                {
                    writer.WriteString("order", "desc");
                }
            },
            static result =>
            {
                var (body, json) = RangeItem.Read(result, ClientJson.Default.RangeResultBody);
                var rows = Array.ConvertAll(body.Items ?? [], item => item.ToRow(json));
                return new RangeResult(rows, body.Count ?? rows.Length, body.More);
            }
        );
    }

    /// <summary>Removes rows.</summary>
    /// <param name="table">Their table.</param>
    /// <param name="query">The rows to delete, by prefix, start and end.</param>
    /// <returns>An operation whose result is the number of deleted rows.</returns>
    /// <exception cref="ArgumentException">The prefix is empty, or the query has a filter or a limit.</exception>
    public static Operation<long> DeleteRange(string table, RangeQuery query) =>
        query switch
        {
            { Prefix: "" } => throw new ArgumentException(Prefixes.EmptyInDelete, nameof(query)),
            { Limit: not null } => throw new ArgumentException(
                "A range delete removes every row of its range: leave Limit null, and narrow it with Start and End.",
                nameof(query)
            ),
            _ => new("deleteRange", Writing(table, query), static result => result.GetProperty("deleted").GetInt64()),
        };

    internal void Write(Utf8JsonWriter writer)
    {
        writer.WriteStartObject();
        writer.WriteString("op", _name);
        _write(writer);
        writer.WriteEndObject();
    }

    /// <summary>Validates a range, and returns the action that writes its table and its bounds.</summary>
    private static Action<Utf8JsonWriter> Writing(string table, RangeQuery query)
    {
        ArgumentException.ThrowIfNullOrEmpty(table);
        ArgumentNullException.ThrowIfNull(query);
        if (query is { Sort: not null } or { Columns.IsDefaultOrEmpty: false })
        {
            throw new ArgumentException(
                "A transaction reads whole rows in the order of their keys: leave Sort and Columns empty.",
                nameof(query)
            );
        }

        return query is { Where.IsDefaultOrEmpty: false } or { Index: not null }
            ? throw new ArgumentException(
                "A transaction does not filter rows: leave Where and Index empty.",
                nameof(query)
            )
            : writer =>
            {
                writer.WriteString("table", table);
                foreach (
                    var (name, value) in (ReadOnlySpan<(string, string?)>)
                        [("prefix", query.Prefix), ("start", query.Start), ("end", query.End)]
                )
                {
                    if (value is not null)
                    {
                        writer.WriteString(name, value);
                    }
                }
            };
    }
}

/// <summary>
/// An operation of a <see cref="Transaction"/> with a result, which <see cref="TransactionResult.Of"/> returns.
/// </summary>
/// <typeparam name="TResult">The type of the result.</typeparam>
public sealed class Operation<TResult> : Operation
{
    private readonly Func<JsonElement, TResult> _read;

    internal Operation(string name, Action<Utf8JsonWriter> write, Func<JsonElement, TResult> read)
        : base(name, write) => _read = read;

    private Operation(Operation same, Func<JsonElement, TResult> read)
        : base(same) => _read = read;

    internal TResult Read(JsonElement result) => _read(result);

    /// <summary>The same operation, with a converted result.</summary>
    internal Operation<TOther> Select<TOther>(Func<TResult, TOther> convert) =>
        new(this, result => convert(_read(result)));
}

/// <summary>A row that was written.</summary>
/// <param name="Revision">The revision of the write: the transaction's.</param>
/// <param name="Version">The number of writes since the row was created.</param>
public sealed record WrittenRow(long Revision, long Version);

/// <summary>The result of an addition.</summary>
/// <param name="Text">The sum, with all its digits.</param>
/// <param name="Revision">The revision of the write.</param>
/// <param name="Version">The number of writes since the row was created.</param>
public sealed record AddResult(string Text, long Revision, long Version)
{
    /// <summary>The sum.</summary>
    /// <exception cref="OverflowException">It has more digits than a decimal: see <see cref="Text"/>.</exception>
    public decimal Value =>
        decimal.Parse(Text, System.Globalization.NumberStyles.Float, System.Globalization.CultureInfo.InvariantCulture);

    /// <summary>Whether this is the stored response to an earlier attempt with the same idempotency key.</summary>
    public bool Replayed { get; init; }
}

/// <summary>Rows that a transaction read.</summary>
/// <param name="Rows">The rows, in key order.</param>
/// <param name="Count">How many there are.</param>
/// <param name="More">Whether there are more than were read.</param>
public sealed record RangeResult(IReadOnlyList<Row> Rows, long Count, bool More);

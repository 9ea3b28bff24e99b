using System.Text.Json;

namespace RaftCluster.StateMachine;

/// <summary>
/// One step of a transaction. Each kind has a file in this folder, with its encoding, evaluation and result.
/// The leader encodes it into a log entry (<c>Write</c>), and every node decodes and runs it (<c>Evaluate</c>).
/// </summary>
/// <param name="Table">The table's name: 1 to 128 bytes of UTF-8; <c>kv</c> is built in.</param>
public abstract partial record Operation(string Table)
{
    /// <summary>Its number in an entry.</summary>
    internal abstract OperationKind Kind { get; }

    /// <summary>Its name in a dump of the log.</summary>
    internal abstract string Label { get; }

    /// <summary>Whether it may create or rewrite rows. Such operations are rejected when the disk is full.</summary>
    internal abstract bool Grows { get; }

    /// <summary>
    /// The keys that it reads or writes. Token scopes and lock guards are checked against these. Operations on leases,
    /// locks and history return none, because their requests have separate access rules.
    /// </summary>
    public abstract TouchedKeys[] Touches();

    public string Describe() => $"{Label} {Details()}";

    /// <summary>Describes the operation as a JSON object, without row values.</summary>
    public void Describe(Utf8JsonWriter json)
    {
        json.WriteStartObject();
        json.WriteString("op", Label);
        WriteDetails(json);
        json.WriteEndObject();
    }

    /// <summary>Encodes what follows its kind.</summary>
    internal abstract void Write(ByteWriter writer);

    /// <summary>Runs the operation against the transaction's rows.</summary>
    /// <returns>The result; null if the operation failed the transaction.</returns>
    internal abstract OperationResult? Evaluate(in OperationContext context);

    /// <summary>
    /// A lock can guard key prefixes, which only its holder may then write. This returns the name of a lock that guards
    /// a key which this operation writes, and that the writer does not hold; null when there is none.
    /// </summary>
    internal virtual string? FindGuard(in OperationContext context) => context.FindGuard(Touches());

    /// <summary>What follows the label in <see cref="Describe()"/>.</summary>
    private protected abstract string Details();

    /// <summary>Writes the members that follow <c>op</c> in the JSON description.</summary>
    private protected abstract void WriteDetails(Utf8JsonWriter json);

    private string FormatRow(ReadOnlyMemory<byte> key) => $"{BytesText.Format(Table)} {BytesText.Format(key.Span)}";

    private string FormatRange(ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) =>
        $"{BytesText.Format(Table)} [{BytesText.Format(start.Span)}, {BytesText.Format(end.Span)})";

    private void WriteRow(Utf8JsonWriter json, ReadOnlyMemory<byte> key)
    {
        json.WriteString("table", Table);
        BytesText.Write(json, "key", key.Span);
    }
}

namespace RaftCluster.StateMachine;

/// <summary>
/// A single put, delete or range delete, in the short encoding of the first entry format. The corresponding
/// <see cref="Operation"/> defines its behaviour.
/// </summary>
/// <param name="Table">The table's name: 1 to 128 bytes of UTF-8; <c>kv</c> is built in.</param>
public abstract record Command(string Table)
{
    /// <summary>Converts the command to its operation, without the precondition.</summary>
    public Operation ToOperation() =>
        this switch
        {
            Put put => new Operation.Put(Table, put.Key, put.Value, put.ContentType),
            Delete delete => new Operation.Delete(Table, delete.Key),
            DeleteRange range => new Operation.DeleteRange(Table, range.Start, range.End),
            _ => throw Expect.Unhandled(this),
        };

    /// <summary>
    /// Reduces the result of a command to one number: the new version of the row for a put, and the number of removed
    /// rows for a delete or a range delete.
    /// </summary>
    internal static long CountOf(OperationResult? result) =>
        result switch
        {
            OperationResult.Written written => written.Version,
            OperationResult.Deleted deleted => deleted.Existed ? 1 : 0,
            OperationResult.RangeDeleted range => range.Count,
            _ => throw new ExpectationException("a single-operation command must not fail"),
        };

    /// <summary>Builds the outcome of a command from the number that <see cref="CountOf"/> describes.</summary>
    internal static Outcome OutcomeOf(CommandKind kind, long revision, long count) =>
        kind switch
        {
            CommandKind.Put => new Outcome.Written(revision, count),
            CommandKind.Delete when count == 0 => new Outcome.Absent(revision),
            _ => new Outcome.Deleted(revision, count),
        };

    /// <summary>Inserts or replaces a row.</summary>
    /// <param name="Key">1 to 1,572,864 bytes.</param>
    /// <param name="Value">The value, stored unchanged.</param>
    /// <param name="ContentType">The value's media type, at most 255 bytes; null when none was given.</param>
    public sealed record Put(
        string Table,
        ReadOnlyMemory<byte> Key,
        ReadOnlyMemory<byte> Value,
        string? ContentType,
        Precondition When
    ) : Command(Table);

    /// <summary>Removes a row.</summary>
    /// <param name="Key">1 to 1,572,864 bytes.</param>
    public sealed record Delete(string Table, ReadOnlyMemory<byte> Key, Precondition When) : Command(Table);

    /// <summary>Removes every row of [<paramref name="Start"/>, <paramref name="End"/>), in one revision.</summary>
    /// <param name="Start">The first key that is removed; empty for the first of the table.</param>
    /// <param name="End">The first key that is kept; empty for no bound.</param>
    public sealed record DeleteRange(string Table, ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
        : Command(Table);
}

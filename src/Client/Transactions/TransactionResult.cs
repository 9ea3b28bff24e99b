using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>The result of a transaction.</summary>
public sealed class TransactionResult
{
    // The operations of the branch that ran, and their results in the same order.
    private readonly IReadOnlyList<Operation> _done;
    private readonly JsonElement[] _results;

    // A search for each result would take quadratic time in a large transaction.
    private Dictionary<Operation, int>? _positions;

    /// <summary>Creates a result without operation results, for mocking.</summary>
    /// <param name="succeeded">Whether the conditions held.</param>
    /// <param name="revision">The revision.</param>
    public TransactionResult(bool succeeded, long revision)
        : this(json: [], new TransactionBody(succeeded, revision, Results: null), done: []) { }

    internal TransactionResult(byte[] json, TransactionBody body, IReadOnlyList<Operation> done)
    {
        Json = json;
        Succeeded = body.Succeeded;
        Revision = body.Revision;
        _results = body.Results ?? [];
        _done = done;
    }

    /// <summary>Whether all conditions held, so that <c>Then</c> was done and not <c>Else</c>.</summary>
    public bool Succeeded { get; }

    /// <summary>The transaction's revision or, if nothing changed, the revision at which it was evaluated.</summary>
    public long Revision { get; }

    /// <summary>Whether this is the stored response to an earlier attempt with the same idempotency key.</summary>
    public bool Replayed { get; init; }

    /// <summary>
    /// Whether only the leader has the transaction so far (<see cref="Durability.Leader"/>). It has then not been
    /// evaluated: there are no results, and <see cref="Succeeded"/> is meaningless.
    /// </summary>
    public bool Accepted { get; init; }

    /// <summary>The node's complete response, as JSON.</summary>
    public ReadOnlyMemory<byte> Json { get; }

    /// <summary>Returns the result of one operation.</summary>
    /// <param name="operation">
    /// An operation that ran: from <c>Then</c> if <see cref="Succeeded"/>, and otherwise from <c>Else</c>.
    /// </param>
    /// <exception cref="InvalidOperationException">The operation did not run.</exception>
    public TResult Of<TResult>(Operation<TResult> operation)
    {
        if (operation is not null && (_positions ??= FindPositions()).TryGetValue(operation, out var position))
        {
            return operation.Read(_results[position]);
        }

        throw new InvalidOperationException(
            Accepted
                ? "The leader accepted the transaction but has not evaluated it yet: "
                    + "with Durability.Leader there are no results."
                : "The operation was not executed: the transaction's conditions "
                    + $"{(Succeeded ? "held" : "did not hold")}, and the operation is not in the branch that ran."
        );
    }

    private Dictionary<Operation, int> FindPositions()
    {
        var count = Math.Min(_done.Count, _results.Length);
        var positions = new Dictionary<Operation, int>(count, ReferenceEqualityComparer.Instance);
        for (var at = 0; at < count; at++)
        {
            // An operation that ran twice has its first result.
            positions.TryAdd(_done[at], at);
        }

        return positions;
    }
}

internal sealed record TransactionBody(bool Succeeded, long Revision, JsonElement[]? Results);

internal sealed record RangeResultBody(RangeItem[]? Items, long? Count, bool More);

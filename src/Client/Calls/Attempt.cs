using System.Net;

namespace RaftCluster.Client;

/// <summary>The result of sending a request once, to one node.</summary>
internal abstract record Attempt
{
    private Attempt() { }

    /// <summary>The cluster that may have applied a hedged write, and so must get its retries; null for none.</summary>
    internal string? BoundTo { get; init; }

    /// <summary>The node responded.</summary>
    internal sealed record Responded(
        HttpStatusCode Status,
        ResponseHeaders Headers,
        byte[] Body,
        Problem? Problem,
        TimeSpan? RetryAfter
    ) : Attempt
    {
        /// <summary>
        /// When sending started, as a <see cref="TimeProvider.GetTimestamp"/> value. A lease that the response grants
        /// starts no earlier than this.
        /// </summary>
        internal long SentAt { get; init; }

        /// <summary>The address that the request was sent to; null for a feed or a backup.</summary>
        internal Uri? Endpoint { get; init; }

        /// <summary>Whether it may tell something about rows, as a failed condition does.</summary>
        internal bool ShowsData => (int)Status is not (400 or 401 or 403 or 429 or 503);

        /// <summary>The number of attempts that the call took, including this one.</summary>
        internal int Attempts { get; init; } = 1;

        /// <summary>The node's error, or one made from the status if the response had none, as from a proxy.</summary>
        internal Problem Failure => Problem ?? new Problem { Status = (int)Status, Title = Status.ToString() };
    }

    /// <summary>The request certainly never reached the node.</summary>
    internal sealed record NotSent(string Reason, Exception Cause) : Attempt;

    /// <summary>The request may have reached the node, and no complete response arrived.</summary>
    internal sealed record Lost(string Reason, Exception Cause) : Attempt
    {
        /// <summary>Whether the client ended it to send it with a new token. The node is not at fault.</summary>
        internal bool HasOldToken { get; init; }
    }
}

/// <summary>The parsed headers that are common to all responses.</summary>
internal sealed record ResponseHeaders(
    string? Session,
    string? Node,
    string? Leader,
    long? Revision,
    long? Term,
    TimeSpan? Staleness,
    long? ETag,
    long? Version,
    string? ContentType
)
{
    /// <summary>Whether this is the stored response to an earlier attempt with the same idempotency key.</summary>
    internal bool Replayed { get; init; }

    internal long? Lease { get; init; }

    /// <summary>The time until the row expires.</summary>
    internal TimeSpan? TimeLeft { get; init; }

    internal string? Location { get; init; }

    /// <summary>For a table without a leader: how many replicas have the write on disk.</summary>
    internal CopyCount? Copies { get; init; }

    /// <summary>The token for the row's only version. A write sends it back to replace that version.</summary>
    internal string? Context { get; init; }

    /// <summary>How many other versions the row has, from concurrent writes that are not resolved yet.</summary>
    internal int Conflicts { get; init; }

    /// <summary>The text of the header <c>Warning</c>.</summary>
    internal string? Warning { get; init; }

    /// <summary>Whether the node advises its clients to use another one.</summary>
    internal bool IsSlow { get; init; }

    /// <summary>The rows that the node read for a list.</summary>
    internal long? Scanned { get; init; }

    /// <summary>
    /// The header <c>Raft-Covers</c>: <c>some-replicas</c> or <c>this-site</c> if the response reflects less than the
    /// requested consistency; otherwise null.
    /// </summary>
    internal string? Covers { get; init; }

    /// <summary>Which node responded, and how current its data was.</summary>
    internal Source Source => new(Node, Leader, Revision, Term, Staleness);
}

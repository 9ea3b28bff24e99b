namespace RaftCluster.Node.Features.Documents;

/// <summary>Why an editor's connection ends. y-websocket connects again, unless the code is 4400 to 4499.</summary>
/// <param name="Code">The WebSocket's close code.</param>
internal sealed record CloseReason(int Code, string Reason)
{
    /// <summary>The standard code "service restart". The editor should reconnect, and send what is missing.</summary>
    public const int Restart = 1012;

    /// <summary>The standard code "try again later", for a temporary problem.</summary>
    public const int Later = 1013;

    /// <summary>A permanent rejection has this code plus its HTTP status.</summary>
    public const int Rejected = 4000;

    /// <summary>The token is unknown, revoked or expired.</summary>
    public const int Unauthenticated = Rejected + 401;

    /// <summary>A normal close (code 1000): the editor has left.</summary>
    public static CloseReason Left { get; } = new(1000, "");

    public static CloseReason Failed { get; } = new(1011, "internal error; see the node's log");

    public static CloseReason LeaderChanged { get; } = new(Restart, "the leader is changing");

    public static CloseReason Stopping { get; } = new(Restart, "the node is shutting down");

    public static CloseReason Slow { get; } = new(Later, "this editor is too slow to receive the document's updates");

    public static CloseReason Busy { get; } = new(Later, "the node's memory for documents is exhausted");

    public static CloseReason Compacted { get; } = new(Later, "history was compacted while the document was read");

    public static CloseReason Damaged { get; } =
        new(Rejected + 400, "a message is corrupt or is not a y-websocket message; none of it was stored");

    public static CloseReason Removed { get; } = new(Rejected + 410, "the document was removed");

    public static CloseReason LongMessage { get; } =
        TooLarge($"a message may have at most {DocumentLimits.Update >> 20} MiB");

    public static CloseReason LongUpdate { get; } =
        TooLarge(
            $"an update must fit into {DocumentLimits.Rows >> 20} MiB of rows, and each of its values into "
                + $"{DocumentLimits.Update >> 20} MiB"
        );

    public static CloseReason Full { get; } =
        TooLarge($"the document has more than {DocumentLimits.Rows >> 20} MiB of rows, so it accepts only deletions");

    /// <summary>The leader tracks a document's edits as ranges of Yjs ids (clocks), and has too many.</summary>
    public static CloseReason Fragmented { get; } =
        TooLarge(
            $"the document is too fragmented: its rows may have at most {DocumentLimits.Ranges / 1_000_000} million "
                + "ranges of Yjs clocks"
        );

    /// <summary>
    /// A save check is a message that the node echoes once the earlier updates are committed. Sync step 1 is the
    /// message with which Yjs starts to synchronize.
    /// </summary>
    public static CloseReason TooManySaveChecks { get; } =
        TooLarge("too many save checks (message 102) are waiting for the response to sync step 1");

    /// <summary>
    /// Whether a write was rejected for exceeding a table's quota. Replacing the document's rows with an editor's
    /// complete state (a fold) may then free enough space.
    /// </summary>
    public bool IsForSpace { get; init; }

    private static CloseReason TooLarge(string reason) => new(Rejected + 413, reason);
}

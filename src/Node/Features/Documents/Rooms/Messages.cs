namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// The messages of y-websocket's protocol that a room sends. Yjs identifies each inserted element by its client's id
/// and a counter, the clock. A state vector says, for each client, up to which clock a peer has the elements.
/// </summary>
internal static class Messages
{
    // A message starts with its type. Awareness carries the editors' presence, such as cursors. Saved is this product's
    // save check, which the node echoes once the editor's earlier updates are committed.
    public const byte Sync = 0;
    public const byte Awareness = 1;
    public const byte Auth = 2;
    public const byte QueryAwareness = 3;
    public const byte Saved = 102;

    // The kinds of a Sync message: step 1 sends a state vector, and step 2 responds with what that lacks.
    public const byte Step1 = 0;
    public const byte Step2 = 1;
    public const byte Update = 2;

    // The only kind of an Auth message.
    private const byte Denied = 0;

    /// <summary>An empty presence message. y-websocket closes a connection that is silent for 30 seconds.</summary>
    public static byte[] Heartbeat { get; } = OfPresence([]);

    /// <summary>Sync step 1 with an empty vector, which requests the editor's complete state.</summary>
    public static byte[] FullStateRequest { get; } = OfSyncRequest(new ClockSet([]));

    public static byte[] PermissionDenied { get; } =
        new WireWriter().Number(Auth).Number(Denied).EndWith("this token may only read the document"u8);

    /// <summary>
    /// Sync step 1, which requests what is missing from <paramref name="known"/>. A state vector can't express a gap,
    /// so it has only the ranges that start at clock 0.
    /// </summary>
    public static byte[] OfSyncRequest(ClockSet known)
    {
        var contiguous = Array.FindAll(known.Ranges.ToArray(), static range => range.Start == 0);
        var vector = new WireWriter().Number(contiguous.Length);
        foreach (var range in contiguous)
        {
            _ = vector.Number(range.Client).Number(range.End);
        }

        return OfSync(Step1, vector.Written);
    }

    public static byte[] OfUpdate(ReadOnlySpan<byte> update) => OfSync(Update, update);

    /// <summary>The presence of some editors. A state without JSON says that its editor has left.</summary>
    public static byte[] OfPresence(IReadOnlyCollection<PresenceState> states)
    {
        var body = new WireWriter().Number(states.Count);
        foreach (var state in states)
        {
            _ = body.Number(state.Client).Number(state.Clock).Bytes(state.Json ?? "null"u8);
        }

        return new WireWriter().Number(Awareness).EndWith(body.Written);
    }

    private static byte[] OfSync(byte step, ReadOnlySpan<byte> body) =>
        new WireWriter().Number(Sync).Number(step).EndWith(body);
}

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// A parsed message of y-websocket's protocol from an editor. In that protocol, sync step 1 lists what the sender has,
/// and sync step 2 responds with what it lacks. A message keeps no reference to the received bytes.
/// </summary>
internal abstract record EditorMessage
{
    private EditorMessage() { }

    /// <summary>
    /// Parses a complete message, whose first number is its type. One that is unknown, malformed or has bytes left over
    /// becomes <see cref="Rejected"/>, and the private readers return null for it.
    /// </summary>
    public static EditorMessage Read(ReadOnlySpan<byte> message)
    {
        var reader = new WireReader(message);
        var read = reader.Number() switch
        {
            Messages.Sync => ReadSync(reader.Number(), reader.Bytes()),
            Messages.Awareness => ReadPresence(reader.Bytes()),
            Messages.QueryAwareness => new PresenceQuery(),
            Messages.Saved when reader.Bytes().Length <= DocumentLimits.Update => new SaveCheck(message.ToArray()),
            _ => null,
        };
        return read is not null && reader.IsComplete ? read : new Rejected(CloseReason.Damaged);
    }

    /// <summary>Classifies a message that is too long to be read, by its first bytes.</summary>
    public static EditorMessage OfTooLong(ReadOnlySpan<byte> beginning) =>
        beginning switch
        {
            [Messages.Sync, Messages.Step2, ..] => new LongResponse(),
            [Messages.Sync, Messages.Update, ..] => new LongEdit(),
            _ => new Rejected(CloseReason.LongMessage),
        };

    private static EditorMessage? ReadSync(long step, ReadOnlySpan<byte> body) =>
        step switch
        {
            Messages.Step1 => ReadVector(body),
            Messages.Step2 when body.Length > DocumentLimits.State => new LongResponse(),
            Messages.Update when body.Length > DocumentLimits.Update => new LongEdit(),
            Messages.Step2 or Messages.Update when UpdateOutline.Read(body) is { } outline => new Edit(
                new DocumentUpdate(body.ToArray(), outline),
                IsResponse: step == Messages.Step2
            ),
            _ => null,
        };

    /// <summary>
    /// Reads a state vector: for each Yjs client, the clock below which the editor has all its changes.
    /// </summary>
    private static SyncRequest? ReadVector(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var ranges = new List<ClockRange>();
        for (var left = reader.Number(); left > 0 && !reader.IsDamaged; left--)
        {
            var client = reader.Number();
            var clock = reader.Number();
            if (clock > 0)
            {
                ranges.Add(new ClockRange(client, Start: 0, End: clock));
            }
        }

        return reader.IsComplete ? new SyncRequest(new ClockSet(ranges)) : null;
    }

    private static PresenceUpdate? ReadPresence(ReadOnlySpan<byte> body)
    {
        var reader = new WireReader(body);
        var states = new List<PresenceState>(1);
        for (var left = reader.Number(); left > 0 && !reader.IsDamaged; left--)
        {
            var client = reader.Number();
            // Numbers are normally limited to JavaScript's 53 bits. Another editor can push a client's clock beyond
            // that, and the client must not be disconnected for it.
            var clock = reader.Number(maximum: long.MaxValue);
            // The state null means that the client has left.
            var json = reader.Json().Trim(" \t\r\n"u8);
            states.Add(new PresenceState(client, clock, json.SequenceEqual("null"u8) ? null : json.ToArray()));
        }

        return reader.IsComplete ? new PresenceUpdate(states) : null;
    }

    /// <summary>Sync step 1, with the clocks that the editor has.</summary>
    public sealed record SyncRequest(ClockSet Known) : EditorMessage;

    /// <summary>An update. As sync step 2, it is the response to the room's sync step 1.</summary>
    public sealed record Edit(DocumentUpdate Update, bool IsResponse) : EditorMessage;

    public sealed record LongResponse : EditorMessage;

    public sealed record LongEdit : EditorMessage;

    public sealed record PresenceUpdate(List<PresenceState> States) : EditorMessage;

    public sealed record PresenceQuery : EditorMessage;

    /// <summary>
    /// An editor's query whether its changes are stored (message 102). It keeps all its bytes, because the response is
    /// the same message.
    /// </summary>
    public sealed record SaveCheck(byte[] Message) : EditorMessage;

    /// <summary>A message that ends the connection.</summary>
    public sealed record Rejected(CloseReason Closing) : EditorMessage;
}

namespace RaftCluster.Node.Features.Documents;

/// <summary>What a Yjs client shares about itself, such as its cursor.</summary>
/// <param name="Clock">Rises with each change.</param>
/// <param name="Json">The state; null when the client has left.</param>
internal readonly record struct PresenceState(long Client, long Clock, byte[]? Json);

/// <summary>
/// The presence of the clients in a room (Yjs calls it awareness). It is never stored. A client is one instance of Yjs,
/// and an editor is one connection, which may report several clients. A client's owner is the editor that sent its
/// latest state.
/// </summary>
internal sealed class Presence
{
    /// <summary>
    /// The highest clock that is accepted. A client counts its changes one by one, so it never gets there. A forged
    /// higher clock could only keep that client from ever sending a newer state.
    /// </summary>
    private const long MaximumClock = uint.MaxValue;

    /// <summary>
    /// Editors echo what they receive, so a client that left is remembered until those echoes have arrived.
    /// </summary>
    private static readonly TimeSpan _retention = TimeSpan.FromSeconds(30);

    private readonly Dictionary<long, Entry> _clients = [];

    /// <summary>About how many bytes of memory it takes.</summary>
    public long Memory { get; private set; }

    public List<PresenceState> States =>
        [.. _clients.Values.Select(static entry => entry.State).Where(static state => state.Json is not null)];

    /// <summary>
    /// The maximum memory that an editor's message can add. It is at most what the limits allow one editor: its bytes
    /// of presence, plus the overhead for each of its clients.
    /// </summary>
    public static long CostOf(List<PresenceState> states) =>
        Math.Min(
            states.Sum(static state => CostOf(state)),
            DocumentLimits.Presence + (DocumentLimits.PresentClients * DocumentLimits.CostOfMessage)
        );

    /// <summary>Applies an editor's presence states. States beyond its limits are silently dropped.</summary>
    /// <returns>The changes to broadcast.</returns>
    public List<PresenceState> Apply(Editor editor, List<PresenceState> states, TimeSpan now)
    {
        var changes = new List<PresenceState>();
        foreach (var state in states)
        {
            var previous = _clients.GetValueOrDefault(state.Client);
            if (!IsAllowed(previous, state, editor))
            {
                continue;
            }

            if (NeedsHigherClock(previous, state))
            {
                // Tell the client that it has left. Yjs then sends its state again with a higher clock, which the
                // others accept.
                editor.Send(Messages.OfPresence([state with { Json = null }]));
            }

            if (!IsNewer(previous, state, editor))
            {
                continue;
            }

            Set(new Entry(state, editor, now));
            changes.Add(state);
        }

        return changes;
    }

    /// <summary>Marks an editor's clients as left. Their clocks stay, so that their next state is newer.</summary>
    /// <returns>The changes to broadcast.</returns>
    public List<PresenceState> Leave(Editor editor, TimeSpan now)
    {
        var changes = new List<PresenceState>();
        foreach (var entry in _clients.Values.Where(entry => entry.Owner == editor).ToList())
        {
            changes.Add(entry.State with { Json = null });
            Set(new Entry(changes[^1], Owner: null, now));
        }

        return changes;
    }

    /// <summary>Whether all these clocks belong to clients whose presence this editor reports.</summary>
    public bool AreAllFromClientsOf(Editor editor, ClockSet clocks) =>
        Array.TrueForAll(clocks.Ranges.ToArray(), range => _clients.GetValueOrDefault(range.Client)?.Owner == editor);

    /// <summary>Forgets the clients that left longer ago than the retention time.</summary>
    public void Forget(TimeSpan now)
    {
        foreach (var (client, entry) in _clients)
        {
            if (entry.State.Json is null && now - entry.Since > _retention)
            {
                Account(entry, sign: -1);
                _ = _clients.Remove(client);
            }
        }
    }

    /// <summary>
    /// Whether a client must send its state again with a higher clock. For example, it reconnects and repeats its state
    /// with clock 7. The other editors saw it leave at clock 7, so they ignore everything below 8.
    /// </summary>
    private static bool NeedsHigherClock(Entry? previous, PresenceState state)
    {
        // The client is leaving, or has the clock 0 and so is new to everyone.
        if (state is not { Json: not null, Clock: > 0 })
        {
            return false;
        }

        // If this room does not know the client, the editors may still have seen it leave an earlier room.
        return previous is null || (previous.State.Json is null && previous.State.Clock == state.Clock);
    }

    private static bool IsNewer(Entry? previous, PresenceState state, Editor editor)
    {
        if (previous is null)
        {
            return state.Json is not null;
        }

        // A new state needs a higher clock. Only the owner may report with the same clock that its client has left.
        var leaves = state.Json is null && previous.State.Json is not null && previous.Owner == editor;
        return state.Clock > previous.State.Clock || (leaves && state.Clock == previous.State.Clock);
    }

    private static long CostOf(PresenceState state) => DocumentLimits.CostOfMessage + (state.Json?.Length ?? 0);

    /// <summary>
    /// Checks the limits. A read-only editor may not send a state under a writer's client id, because the writer's Yjs
    /// would adopt it as its own.
    /// </summary>
    private static bool IsAllowed(Entry? previous, PresenceState state, Editor editor)
    {
        var impersonatesWriter = previous?.Owner?.MayWrite == true && !editor.MayWrite;
        if (state.Clock > MaximumClock || impersonatesWriter)
        {
            return false;
        }

        // A state that replaces one of this editor's counts only with the difference, and adds no client.
        var replaced = previous?.Owner == editor ? previous : null;
        var size = editor.PresenceSize + (state.Json?.Length ?? 0) - (replaced?.State.Json?.Length ?? 0);
        return size <= DocumentLimits.Presence
            && (replaced is not null || editor.PresentClients < DocumentLimits.PresentClients);
    }

    // Adds an entry to the memory and to its owner's totals, or with a sign of -1 subtracts it.
    private void Account(Entry? entry, int sign)
    {
        Memory += entry is null ? 0 : sign * CostOf(entry.State);
        if (entry?.Owner is { } owner)
        {
            owner.PresenceSize += sign * (entry.State.Json?.Length ?? 0);
            owner.PresentClients += sign;
        }
    }

    private void Set(Entry entry)
    {
        Account(_clients.GetValueOrDefault(entry.State.Client), sign: -1);
        _clients[entry.State.Client] = entry;
        Account(entry, sign: 1);
    }

    // Owner is null once the editor has disconnected. Since is the time of the last change.
    private sealed record Entry(PresenceState State, Editor? Owner, TimeSpan Since);
}

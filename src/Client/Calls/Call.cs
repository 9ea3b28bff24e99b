namespace RaftCluster.Client;

/// <summary>One request as the caller means it, whichever node it goes to and however often it is tried.</summary>
/// <param name="Method">The verb.</param>
/// <param name="Target">Path and query, percent-encoded.</param>
internal sealed record Call(HttpMethod Method, string Target)
{
    /// <summary>A write's body; null for a read.</summary>
    internal ReadOnlyMemory<byte>? Body { get; init; }

    internal string? ContentType { get; init; }

    /// <summary>What to ask for when so much patience is left, where that matters; null for <see cref="Target"/> always.</summary>
    internal Func<TimeSpan, string>? TargetWithin { get; init; }

    internal (string Name, string Value)[] Headers { get; init; } = [];

    internal string? Session { get; init; }

    /// <summary>Whether <see cref="Session"/> is the client's own, which begins anew after a restore.</summary>
    internal bool FollowsSession { get; init; }

    /// <summary>Whether <see cref="Session"/> is that of a fence, which a restore ends.</summary>
    internal bool IsFenced { get; init; }

    /// <summary>Whether the leader answers it with the fewest hops.</summary>
    internal bool PrefersLeader { get; init; }

    /// <summary>Whether the answer is at least as new as everything this client has seen.</summary>
    internal bool AdvancesSession { get; init; }

    internal TimeSpan? Patience { get; init; }

    /// <summary>Whether a transfer goes on while its bytes flow even beyond a patience that was stated.</summary>
    internal bool OutlastsPatience { get; init; }

    /// <summary>What it is called in traces, as <c>kv.put</c>.</summary>
    internal string Name { get; init; } = "";

    /// <summary>Sent as <c>Idempotency-Key</c>: however often the call is sent, it happens once.</summary>
    internal string? IdempotencyKey { get; init; }

    /// <summary>
    /// Sent as <c>Idempotency-Repeat</c>: whether an earlier attempt may have been applied; null for no header. A table
    /// without a leader keeps no keys, and refuses a repeat that would count twice.
    /// </summary>
    internal bool? IsRepeat { get; init; }

    /// <summary>
    /// The timestamp at which a write was first tried. A repeat states its age, so that a table without a leader can
    /// tell whether it would replace a later write.
    /// </summary>
    internal long? FirstTriedAt { get; init; }

    /// <summary>Whether another call, under another key, may have tried the same write.</summary>
    internal bool RepeatsOtherCall { get; init; }

    /// <summary>Whether doing it twice is as good as once even without a key, as keeping a lease alive is.</summary>
    internal bool IsRepeatable { get; init; }

    /// <summary>Whether <c>Raft-Wait</c> tells the node how long it may take; not where the target itself says it.</summary>
    internal bool StatesWait { get; init; } = true;

    /// <summary>What it is when it shares a request with others; null when it may not.</summary>
    internal GatheredWrite? Item { get; init; }

    /// <summary>The longest answer that is read, in bytes; null for any.</summary>
    internal int? LongestAnswer { get; init; }

    internal bool IsWrite => Body is not null;

    internal CallKind Kind => !IsWrite ? CallKind.Read
        : IdempotencyKey is not null || IsRepeatable ? CallKind.RepeatableWrite
        : CallKind.Write;
}

/// <summary>What a call may do, as far as sending it again is concerned.</summary>
internal enum CallKind
{
    /// <summary>It changes nothing.</summary>
    Read,

    /// <summary>Sent twice, it may happen twice.</summary>
    Write,

    /// <summary>Sent twice, it happens once.</summary>
    RepeatableWrite,
}

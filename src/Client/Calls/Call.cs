namespace RaftCluster.Client;

/// <summary>
/// Describes one logical request, independent of which node receives it and how often it is retried.
/// <see cref="Dispatcher"/> turns it into HTTP requests.
/// </summary>
/// <param name="Method">The verb.</param>
/// <param name="Target">Path and query, percent-encoded.</param>
internal sealed record Call(HttpMethod Method, string Target)
{
    /// <summary>A write's body; null for a read.</summary>
    internal ReadOnlyMemory<byte>? Body { get; init; }

    internal string? ContentType { get; init; }

    /// <summary>
    /// Builds the target from the remaining timeout, for calls that wait on the node; null always uses
    /// <see cref="Target"/>. Such a call is sent again whenever its token is renewed.
    /// </summary>
    internal Func<TimeSpan, string>? TargetWithin { get; init; }

    internal (string Name, string Value)[] Headers { get; init; } = [];

    /// <summary>The options whose access token is sent; null for those of the client.</summary>
    internal RaftClusterOptions? Credentials { get; init; }

    /// <summary>The user who began it; null if the client's user can't change.</summary>
    internal CallOwner? Owner { get; init; }

    /// <summary>The session token to send as <c>Raft-Session</c>; null for none.</summary>
    internal string? Session { get; init; }

    /// <summary>
    /// Returns the session token for each attempt, in place of <see cref="Session"/>, so that a retry sends the newest
    /// one. Null uses <see cref="Session"/>.
    /// </summary>
    internal Func<string>? NewestSession { get; init; }

    /// <summary>
    /// Whether <see cref="Session"/> is the client's own token. If a restored cluster rejects it, the call adopts that
    /// cluster's token and is retried once.
    /// </summary>
    internal bool FollowsSession { get; init; }

    /// <summary>Whether the call is retried once with a new session if a node rejects <see cref="Session"/>.</summary>
    internal bool MayDropSession { get; init; }

    /// <summary>
    /// The tracker of the call's <see cref="ClientSession"/>, which gets the response's token; null for the client's
    /// own session.
    /// </summary>
    internal SessionTracker? Tracker { get; init; }

    /// <summary>
    /// Whether <see cref="Session"/> is the token with which the write's lock was granted. If a restored cluster
    /// rejects it, the call fails as if the fence were stale.
    /// </summary>
    internal bool IsFenced { get; init; }

    /// <summary>Whether sending the call to the leader saves a hop.</summary>
    internal bool PrefersLeader { get; init; }

    /// <summary>Whether <see cref="RaftClusterOptions.ReadFrom"/> applies to it.</summary>
    internal bool ReadsRows { get; init; }

    /// <summary>
    /// Whether the response is at least as new as everything this client has seen. Its session token may then replace
    /// one whose revision is unknown, such as a token that was adopted from another client.
    /// </summary>
    internal bool AdvancesSession { get; init; }

    /// <summary>
    /// Is called with the header <c>Raft-Covers</c> if a result reflects less than the requested consistency.
    /// </summary>
    internal Action<string>? OnPartial { get; init; }

    /// <summary>The time limit of the call with all its retries; null for the client's default.</summary>
    internal TimeSpan? Timeout { get; init; }

    /// <summary>Whether a transfer that is making progress may continue past an explicitly specified timeout.</summary>
    internal bool OutlastsTimeout { get; init; }

    /// <summary>The operation's name in traces, such as <c>kv.put</c>.</summary>
    internal string Name { get; init; } = "";

    /// <summary>
    /// Sent as <c>Idempotency-Key</c>, so that the call is applied at most once however often it is sent.
    /// </summary>
    internal string? IdempotencyKey { get; init; }

    /// <summary>
    /// Sent as <c>Idempotency-Repeat</c>: whether an earlier attempt may have been applied; null for no header. A table
    /// without a leader stores no idempotency keys, and rejects a retry that would count twice.
    /// </summary>
    internal bool? IsRepeat { get; init; }

    /// <summary>Whether it is a copy that <see cref="HedgedWrite"/> sends. A leaderless table rejects those.</summary>
    internal bool IsHedge { get; init; }

    /// <summary>The only cluster that may apply this hedged write; null for any.</summary>
    internal string? BoundTo { get; init; }

    /// <summary>
    /// The timestamp of the write's first attempt. A retry sends its age, so that a table without a leader can detect
    /// that it would overwrite a later write.
    /// </summary>
    internal long? FirstTriedAt { get; init; }

    /// <summary>
    /// Whether another call, under another idempotency key, may have tried the same write. A retry then does not tell
    /// the node that all attempts had the same key.
    /// </summary>
    internal bool RepeatsOtherCall { get; init; }

    /// <summary>Whether the call is idempotent even without a key, as a lease renewal is.</summary>
    internal bool IsRepeatable { get; init; }

    /// <summary>
    /// Whether to send <c>Raft-Wait</c>, the node's time limit. False when the target already specifies a wait.
    /// </summary>
    internal bool SendsWaitHeader { get; init; } = true;

    /// <summary>The write as a batch item; null if it can't be batched.</summary>
    internal BatchedWrite? BatchItem { get; init; }

    /// <summary>The maximum response size in bytes; null for no limit.</summary>
    internal int? MaxResponse { get; init; }

    /// <summary>Whether a healthy node may take long, because it reads rows that it does not return.</summary>
    internal bool MayScan { get; init; }

    /// <summary>Whether the node only says what the write would change.</summary>
    internal bool IsDryRun { get; init; }

    internal bool IsWrite => Body is not null;

    internal CallKind Kind
    {
        get
        {
            if (!IsWrite)
            {
                return CallKind.Read;
            }

            if (IdempotencyKey is not null || IsRepeatable)
            {
                return CallKind.RepeatableWrite;
            }

            return CallKind.Write;
        }
    }

    /// <summary>Marks a retry, so that no leaderless table or other cluster applies the write a second time.</summary>
    internal Call ForRetry(Attempt failed, bool mayBeApplied) =>
        this with
        {
            IsRepeat = mayBeApplied ? true : IsRepeat,
            BoundTo = failed.BoundTo ?? BoundTo,
        };
}

/// <summary>Classifies a call by whether it is safe to retry.</summary>
internal enum CallKind
{
    /// <summary>It changes nothing.</summary>
    Read,

    /// <summary>A write that may be applied twice if it is sent twice.</summary>
    Write,

    /// <summary>A write that is applied once even if it is sent twice.</summary>
    RepeatableWrite,
}

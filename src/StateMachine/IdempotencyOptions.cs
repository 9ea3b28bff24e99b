namespace RaftCluster.StateMachine;

/// <summary>
/// The key under which a request's outcome is stored, so that a retry is not applied twice. The retention limits travel
/// in the log entry, so that every replica evicts the same outcomes.
/// </summary>
/// <param name="Key">The idempotency key: 1 to 512 bytes of UTF-8.</param>
/// <param name="RequestHash">A hash of the request. A different request with the same key is rejected.</param>
/// <param name="KeepForMs">How long outcomes are kept, in milliseconds by the log's time; at least 1.</param>
/// <param name="KeepAtMost">The maximum number of stored outcomes; at least 1.</param>
public sealed record IdempotencyOptions(string Key, Hash128 RequestHash, long KeepForMs, int KeepAtMost)
{
    /// <summary>The longest key, in bytes of UTF-8.</summary>
    public const int MaximumKeyLength = 512;

    /// <summary>What is known about the earlier attempts, here and at other sites.</summary>
    public SiteAttempt Attempt { get; init; }

    /// <summary>The key and hash as the client sent them, before any site forwarded the request.</summary>
    public ClientRequest Request => Attempt.Original ?? new(Key, RequestHash);
}

/// <summary>Identifies a caller's request at every site.</summary>
/// <param name="Key">Its idempotency key, in the caller's namespace.</param>
public sealed record ClientRequest(string Key, Hash128 Hash)
{
    /// <summary>The longest key, in bytes. It leaves space for the prefix of a receipt's key.</summary>
    public const int MaximumKeyLength = 256;

    internal void Write(ByteWriter writer)
    {
        writer.Text(Key, MaximumKeyLength, "a caller's key must be within its limits");
        writer.Hash(Hash);
    }

    internal static ClientRequest Read(scoped ref SpanReader reader) =>
        new(reader.Text(MaximumKeyLength, "caller's key"), reader.Hash("caller's hash"));
}

/// <summary>
/// Relates an attempt of a write to those at other sites, because a retry may reach another site than the first attempt
/// did. Sites replicate a write's outcome with its rows, as a <i>receipt</i> under the <see cref="ClientRequest"/>.
/// </summary>
/// <param name="Original">The request before another site forwarded it; null if its key and hash are the same.</param>
/// <param name="FirstTriedAt">
/// When the first attempt began, in microseconds since 1970; 0 unless the client reports that it may have been applied.
/// </param>
/// <param name="MarkerDelta">
/// If not 0, the key is a <i>marker</i>, which counts the attempts that this site has forwarded to a row's home site.
/// This is 1 before an attempt is sent, and -1 once it is known to have had no effect. While the count is above 0, a
/// retry first asks the row's former homes whether they have applied the write.
/// </param>
public readonly record struct SiteAttempt(ClientRequest? Original = null, long FirstTriedAt = 0, sbyte MarkerDelta = 0)
{
    /// <summary>
    /// Whether a receipt is replayed although the client reports no earlier attempt. A first attempt needs that too,
    /// because it can arrive after its own retry. Every site sets it; entries that 0.8.0 has written lack it.
    /// </summary>
    public bool IsUnmarked { get; init; }

    /// <summary>
    /// A time that is not after the first attempt. A retry's age omits its own time in the network, so
    /// <see cref="FirstTriedAt"/> may be too late.
    /// </summary>
    internal long EarliestStart => Math.Max(1, FirstTriedAt - (10 * TimeSpan.MicrosecondsPerSecond));
}

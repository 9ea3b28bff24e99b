namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// When a version of a shared row expires, in the form that is sent between sites. It is either a deadline, or a
/// reference to a client's lease at one site. The default means never.
/// </summary>
/// <remarks>
/// The value of <c>Deadline</c> selects one of four meanings. In ascending order, so that a merge can keep the greater:
/// <code>
/// 0                                        never                           IsNever
/// below FirstClientLeaseDeadline           at that time                    IsTimed
/// FirstClientLeaseDeadline + a site's hash when a lease of that site ends  IsOnClientLease
/// MaxDeadline                              has expired for good            Final, RanOut
/// </code>
/// </remarks>
/// <param name="Deadline">
/// When the version expires, in microseconds since 1970. The highest values encode a site instead.
/// </param>
/// <param name="TtlMs">The TTL that was written, in milliseconds. A keep-alive at any site grants it again.</param>
/// <param name="SharedId">Identifies the lease at all sites: see <see cref="Leases.LeaseRecord.SharedId"/>.</param>
public readonly record struct Expiry(long Deadline, long TtlMs, long SharedId)
{
    /// <summary>Deadlines and stamps are in microseconds, and TTLs in milliseconds.</summary>
    internal const long MicrosPerMs = 1000;

    /// <summary>
    /// The maximum deadline, in microseconds since 1970. It is after the year 5000, so real times stay far below it.
    /// </summary>
    internal const long MaxDeadline = 100_000_000_000_000_000;

    /// <summary>
    /// The deadlines from here to <see cref="MaxDeadline"/> are not times: each encodes the hash of a site's name.
    /// </summary>
    private const long FirstClientLeaseDeadline = MaxDeadline - (1L << 32);

    /// <summary>The bits of a shared id that mark a revocation. The others still tell leases apart.</summary>
    private const long RevokedBits = long.MaxValue - ushort.MaxValue;

    /// <summary>
    /// The expiry of a version that was removed by the end of a lease without a replicated deadline. It has the maximum
    /// deadline, so no keep-alive brings the version back. Its TTL and id only need to be valid, which 0 is not.
    /// </summary>
    internal static Expiry Final { get; } = new(MaxDeadline, MaxDeadline / MicrosPerMs, SharedId: 1);

    /// <summary>
    /// As <see cref="Final"/>, and says that the lease ran out and was not revoked. Only its TTL differs, so it merges
    /// like that one, also at a site that does not know it.
    /// </summary>
    internal static Expiry RanOut { get; } = Final with { TtlMs = Final.TtlMs - 1 };

    /// <summary>The expiry of a version that never expires. It is the default value.</summary>
    internal static Expiry Never => default;

    public bool IsNever => Deadline == 0;

    /// <summary>Whether the version is on a client's lease. Only the site of that lease knows when it ends.</summary>
    public bool IsOnClientLease => Deadline is >= FirstClientLeaseDeadline and < MaxDeadline;

    /// <summary>Whether each site expires the version by its own clock.</summary>
    public bool IsTimed => Deadline is > 0 and < FirstClientLeaseDeadline;

    /// <summary>If it <see cref="IsOnClientLease"/>: the <see cref="SiteNames.HashOf"/> of the lease's site.</summary>
    public ulong LeaseSite => (ulong)(Deadline - FirstClientLeaseDeadline);

    /// <summary>When the lease was last renewed: the deadline minus the TTL, in microseconds since 1970.</summary>
    internal long RenewedAt => Deadline - (MicrosPerMs * TtlMs);

    /// <summary>Whether it belongs to a tombstone whose lease was revoked before its deadline.</summary>
    internal bool IsRevoked => (SharedId & RevokedBits) == RevokedBits;

    /// <summary>
    /// Marks the expiry of a tombstone as revoked. The shared id only rises, so the mark wins a merge with the same
    /// deadline and loses to a keep-alive, also at a site that does not know it.
    /// </summary>
    internal Expiry AsRevoked() => this with { SharedId = SharedId | RevokedBits };

    /// <summary>The expiry of the versions on a lease that a client of a site has created.</summary>
    internal static Expiry OfClientLease(string site, long ttlMs, long sharedId) =>
        new(FirstClientLeaseDeadline + (long)SiteNames.HashOf(site), ttlMs, sharedId);

    /// <summary>The one with the later deadline. All sites break a tie the same way.</summary>
    internal static Expiry Later(Expiry one, Expiry other) =>
        (one.Deadline, one.SharedId, one.TtlMs).CompareTo((other.Deadline, other.SharedId, other.TtlMs)) >= 0
            ? one
            : other;
}

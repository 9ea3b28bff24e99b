using System.Text.Json.Serialization;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>One site's last failover to another.</summary>
/// <param name="Site">The site that becomes a standby.</param>
/// <param name="To">The site that takes over.</param>
/// <param name="Turn">
/// Orders all failovers. It is the time of the request in microseconds since 1970, raised above all known turns, so
/// that it also orders the requests of sites that are cut off or were restored.
/// </param>
/// <param name="IsForced">Whether the homes are taken without the standby's last writes.</param>
internal sealed record SiteFailover(string Site, string To, long Turn, FailoverPhase Phase, bool IsForced)
{
    /// <summary>A turn from another site must be a time before the year 6500.</summary>
    public const long MaxTurn = 1L << 57;

    /// <summary>Whether <see cref="Site"/> must not write.</summary>
    [JsonIgnore]
    public bool IsStandby => Phase is >= FailoverPhase.Stopping and <= FailoverPhase.Ready;

    /// <summary>Whether the sites advance it by themselves.</summary>
    [JsonIgnore]
    public bool IsMoving => Phase is not (FailoverPhase.Standby or FailoverPhase.Ended);

    /// <summary>The other one of its two sites; null for a third site.</summary>
    public string? PartnerOf(string site) =>
        site == Site ? To
        : site == To ? Site
        : null;
}

/// <summary>A home that this site has taken in a failover, and hands back in the failback.</summary>
/// <param name="Base">The id of the table's sharing, which a later table of the same name does not have.</param>
internal sealed record TakenHome(string From, ulong Base, string Prefix)
{
    /// <summary>
    /// The home's turn when this site first took it; 0 if none was stored. Taking it again gives the same home, so
    /// this does not count for equality.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long Turn { get; init; }

    public bool Equals(TakenHome? other) => (From, Base, Prefix) == (other?.From, other?.Base, other?.Prefix);

    public override int GetHashCode() => HashCode.Combine(From, Base, Prefix);
}

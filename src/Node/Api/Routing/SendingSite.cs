using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The site that forwards a client's request to a row's home. Its header has the form
/// <c>SITE [HASH] [CLAIM] [RUN] [by=CREDENTIAL]</c>. The claim and the run tell the sender from a cluster that runs on
/// a copy of its disks.
/// </summary>
/// <param name="Hash">
/// The hash of the client's original request, by which the home recognizes a retry; null if forwarding has not changed
/// the request.
/// </param>
/// <param name="Claim">Its newest position, for <c>SiteClaims</c>; the default if it has sent none.</param>
/// <param name="Run">An id that outlasts its elections, but not its restart; null if it has sent none.</param>
internal sealed record SendingSite(string Site, Hash128? Hash, TimelinePosition Claim, ulong? Run)
{
    private const string CredentialPrefix = " by=";

    /// <summary>The token or issuer by which a standby has admitted the client; null if it has sent none.</summary>
    public string? Credential { get; init; }

    /// <summary>Parses the result of <see cref="ToHeader"/>; null for any other text.</summary>
    public static SendingSite? Parse(string header)
    {
        var parts = header.Split(CredentialPrefix, 2);
        var words = parts[0].Split(' ');
        var run = words.Length > 1 ? SiteIds.Read(words[^1]) : null;
        words = run is null ? words : words[..^1];
        var claim = SiteIds.ReadClaim(words[^1]);
        words = claim is null ? words : words[..^1];
        Hash128? hash =
            words is [_, { Length: 32 } digits] && digits.All(char.IsAsciiHexDigit)
                ? Hash128.Read(Convert.FromHexString(digits))
                : null;
        return (hash is null ? words : words[..^1]) is [var site] && NodeName.IsValid(site)
            ? new SendingSite(site, hash, claim ?? default, run) { Credential = parts.ElementAtOrDefault(1) }
            : null;
    }

    public string ToHeader() =>
        Site
        + (Hash is { } hash ? $" {hash}" : "")
        + (Claim.Timeline != 0 ? $" {SiteIds.TextOfClaim(Claim)}" : "")
        + (Run is { } run ? $" {SiteIds.Text(run)}" : "")
        + (Credential is null ? "" : CredentialPrefix + Credential);
}

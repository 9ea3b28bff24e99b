using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>On a row's home: the site that has forwarded a client's request, as its header describes it.</summary>
/// <param name="Hash">
/// The hash of the client's original request, by which the home recognizes a retry; null if forwarding has not changed
/// the request.
/// </param>
/// <param name="Claim">Its newest position, for <c>SiteClaims</c>; the default if it has sent none.</param>
/// <param name="Run">An id that outlasts its elections, but not its restart; null if it has sent none.</param>
internal sealed record SendingSite(string Site, Hash128? Hash, TimelinePosition Claim, ulong? Run)
{
    /// <summary>What precedes <see cref="Credential"/>, the header's last word.</summary>
    public const string CredentialPrefix = " by=";

    /// <summary>The token or issuer by which a standby has admitted the client; null if it has sent none.</summary>
    public string? Credential { get; init; }
}

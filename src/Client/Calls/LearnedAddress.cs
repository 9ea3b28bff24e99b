using System.Net;

namespace RaftCluster.Client;

/// <summary>
/// Judges whether an advertised address leads to the client's cluster. Its proof is the session token with which it
/// has responded to a request without credentials. Writes carry that token, so a cluster that takes the address over
/// later rejects them.
/// </summary>
internal sealed class LearnedAddress(AddressBook.Endpoint source, TimeProvider time)
{
    private static readonly TimeSpan _proofLifetime = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan _pauseAfterFailure = TimeSpan.FromSeconds(10);

    private volatile Check? _last;

    internal AddressBook.Endpoint Source { get; set; } = source;

    /// <summary>Null if the address must be checked before its next use.</summary>
    internal string? Proof =>
        _last is { } last && time.GetElapsedTime(last.At) < _proofLifetime && IsOwn(last.Proof) ? last.Proof : null;

    /// <summary>Whether it has just failed a check, so that calls should let an endpoint forward them.</summary>
    internal bool IsAvoided => _last is { Proof: null } last && time.GetElapsedTime(last.At) < _pauseAfterFailure;

    /// <summary>Records the result of a check, and returns either the proof or why nothing may be sent.</summary>
    internal (string? Proof, Attempt.NotSent? Failure) Record(Attempt check)
    {
        var shown = (check as Attempt.Responded)?.Headers.Session;
        var proof = IsOwn(shown) ? shown : null;
        _last = new Check(proof, time.GetTimestamp());
        return check switch
        {
            Attempt.NotSent failed => (null, failed),
            Attempt.Lost lost => (null, new(lost.Reason, lost.Cause)),
            _ => (proof, proof is null ? Foreign(shown) : null),
        };
    }

    /// <summary>Returns a call's attempt, or a failure in its place if another cluster has responded.</summary>
    /// <param name="attempt">The attempt.</param>
    /// <param name="shown">The session token that the node has issued; null for none.</param>
    /// <param name="hasSentProof">Whether the proof was the request's session token.</param>
    internal Attempt Judge(Attempt attempt, string? shown, bool hasSentProof)
    {
        if (attempt is not Attempt.Responded response)
        {
            // Another process may listen there next.
            _last = null;
            return attempt;
        }

        var isRejected =
            response.Problem?.Field == ClusterIdentity.Header
            || (hasSentProof && SessionTracker.IsRejected(response.Problem));
        if ((shown is null || IsOwn(shown)) && !isRejected)
        {
            return attempt;
        }

        _last = null;
        var foreign = Foreign(shown);
        return response.Status is HttpStatusCode.BadRequest or HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden
            ? foreign
            : new Attempt.Lost(foreign.Reason, foreign.Cause);
    }

    private static Attempt.NotSent Foreign(string? shown)
    {
        Exception cause = ClusterIdentity.Of(shown) is { } other
            ? new InvalidDataException($"it belongs to another cluster, {other.Id:x16}")
            : new HttpRequestException(
                "it does not respond as a member of a cluster; if it is waiting to "
                    + "join, use it as an endpoint to see why"
            );
        return new(cause.Message, cause);
    }

    private bool IsOwn(string? session) => ClusterIdentity.Of(session)?.Matches(Source.Cluster) is true;

    private sealed record Check(string? Proof, long At);
}

using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Http;

/// <summary>
/// Sets the headers that every response carries. Their strings are cached while their values stay the same: most
/// responses of a busy node differ only in the revision, and many reads not even in that.
/// </summary>
internal sealed class ResponseHeaderWriter(string node, IClusterStatus consensus, Freshness freshness)
{
    private LeadershipText? _leadership;
    private RevisionText? _revision;
    private long _lastRevision;

    /// <summary>Sets the headers on a response.</summary>
    /// <param name="reached">The session token for the revision that the request read or created.</param>
    /// <param name="seen">
    /// The request's session token, if any. A response at an older revision (a local read, an error) must not move the
    /// session backwards, so the outgoing token is never older than the incoming one.
    /// </param>
    /// <param name="others">
    /// The part of the request's token that other clusters (sites) have issued. The outgoing token repeats it.
    /// </param>
    /// <param name="linearizable">Whether the response was confirmed to be the newest.</param>
    public void Set(
        IHeaderDictionary headers,
        SessionToken reached,
        SessionToken seen,
        OtherSites? others,
        bool linearizable
    )
    {
        var text = Format(reached);
        headers[HeaderNames.Revision] = text.Revision;
        var own = seen.Revision > reached.Revision ? seen.ToString() : text.Session;
        // The sites' tokens are concatenated, so they must all have the same length. A token from before this cluster
        // became a site has another length, and is sent alone.
        headers[HeaderNames.Session] = own.Length == SessionToken.SiteTextLength ? own + others?.Text : own;
        SetLeadership(headers);
        if (linearizable)
        {
            headers[HeaderNames.Staleness] = "0";
        }
        else if (freshness.Staleness is { } staleness)
        {
            headers[HeaderNames.Staleness] = ((long)Math.Ceiling(staleness.TotalMilliseconds)).ToString(
                CultureInfo.InvariantCulture
            );
        }
    }

    /// <summary>Sets the headers that identify this node, on a response that is relayed from the leader.</summary>
    public void SetForwarded(IHeaderDictionary headers) => SetNode(headers, Leadership());

    private void SetNode(IHeaderDictionary headers, LeadershipText leadership)
    {
        headers[HeaderNames.Node] = node;
        headers[HeaderNames.Role] = leadership.Role;
        if (consensus.IsSlow)
        {
            headers[HeaderNames.Slow] = "true";
        }
    }

    private void SetLeadership(IHeaderDictionary headers)
    {
        var leadership = Leadership();
        headers[HeaderNames.Term] = leadership.Term;
        SetNode(headers, leadership);
        if (leadership.Leader is { } leader)
        {
            headers[HeaderNames.Leader] = leader;
        }
    }

    private LeadershipText Leadership()
    {
        var leadership = consensus.Leadership;
        var text = _leadership;
        if (text is null || text.Of != leadership)
        {
            text = new LeadershipText(
                leadership,
                HttpCodes.Text(leadership.Role),
                leadership.Leader?.Id,
                leadership.Term.ToString(CultureInfo.InvariantCulture)
            );
            _leadership = text;
        }

        return text;
    }

    private (string Revision, string Session) Format(SessionToken token)
    {
        if (_revision is { } kept && kept.Of == token)
        {
            return (kept.Revision, kept.Session);
        }

        var (revision, session) = (token.Revision.ToString(CultureInfo.InvariantCulture), token.ToString());

        // Cache the texts only when a revision comes twice in a row. Each write has a new one, and would allocate in
        // vain.
        if (_lastRevision == token.Revision)
        {
            _revision = new RevisionText(token, revision, session);
        }

        _lastRevision = token.Revision;
        return (revision, session);
    }

    private sealed record LeadershipText(LeadershipInfo Of, string Role, string? Leader, string Term);

    private sealed record RevisionText(SessionToken Of, string Revision, string Session);
}

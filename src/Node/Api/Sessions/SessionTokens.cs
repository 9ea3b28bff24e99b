using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>
/// Makes and parses the header <c>Raft-Session</c>. A client sends back the header of its last response, and so reads
/// its own writes at any node, and at any site (a cluster that shares tables with this one). The header concatenates
/// one fixed-length <see cref="SessionToken"/> for each site that the client has used, the latest first.
/// </summary>
/// <remarks>
/// Example: a client writes at site A, and gets the header [A]. It sends that to site B, where the session "has just
/// arrived". B waits for that write of A (<c>SiteWaits</c>), and responds with [B, A]. Back at A, the client
/// gets [A, B]. So each site renews its own token, moves it to the front, and repeats the others.
/// <para>
/// A token names its site by <c>Site.FirstId</c>, an id that even a restore keeps. That is 0 if the token is from a
/// cluster that is no site.
/// </para>
/// </remarks>
internal sealed class SessionTokens(NodeServices node)
{
    /// <summary>The length of one site's token, in characters.</summary>
    private const int TokenLength = SessionToken.SiteTextLength;

    /// <summary>A token's time if it is unknown. No link passes it, so other sites compare only revisions.</summary>
    private const long UnknownTime = long.MaxValue;

    private const string NoToken = "is not a valid session token: send back the Raft-Session header of a response";

    private OwnSite? Self => node.Sites.Sessions.Self;

    /// <summary>The token of a session that has seen a revision.</summary>
    /// <param name="term">The term of the leader that reported it, if this node may not have applied it yet.</param>
    /// <param name="leader">That leader's last revision that concerns other sites, and the time of its log.</param>
    public SessionToken At(long revision, long term = 0, LeaderMark? leader = null)
    {
        var token = node.SessionHistory.At(revision, term);
        if (Self is not { } self)
        {
            return token;
        }

        // Other sites wait only for the last revision that changed something shared. A follower may respond to a write
        // before it has applied it, and then takes that revision and the time from the leader.
        var applied = node.Store.Applied;
        var (shared, time) =
            revision <= applied.Revision
                ? (node.Sites.Sessions.LastSharedRevision(revision), applied.Time)
                : (Math.Min(revision, leader?.SharedRevision ?? revision), leader?.Time ?? UnknownTime);
        return token with { Site = new SitePosition(self.FirstId, self.Id, shared, time) };
    }

    /// <summary>Reads a client's token.</summary>
    /// <param name="field">The header or parameter that has it, for the error.</param>
    /// <param name="own">What the session has seen in this cluster; the default for nothing, or with an error.</param>
    /// <param name="others">
    /// What it has seen at other sites; null for nothing. With an error it has at most the token to send back.
    /// </param>
    /// <returns>The error; null if the token is valid here.</returns>
    public Problem? Read(string field, string text, out SessionToken own, out OtherSites? others)
    {
        (own, others) = (default, null);
        var count = Math.Max(1, text.Length / TokenLength);
        Span<SessionToken> tokens = stackalloc SessionToken[Math.Min(count, SitesDefinition.MaxSites)];
        if (count > tokens.Length || !TryParse(text, tokens))
        {
            return Problem.Malformed(field, $"{field} {NoToken}");
        }

        // 1. The latest token names an unknown site, but this node is still catching up, and may learn of it. The
        // client retries with the same header.
        var latest = tokens[0];
        if (latest.Site.FirstId != 0 && !IsFromKnownSite(tokens) && MayLackSites())
        {
            others = new OtherSites(Positions: [], Text: "", Arrival: text);
            return new Problem(ProblemCode.NotCaughtUp, "this node does not know the sites yet; nothing was done")
            {
                Retryable = true,
            };
        }

        // 2. Unless the latest token is from another site, it must be from this cluster's own history.
        var self = Self;
        var hasJustArrived = self is not null && ComesFromOtherSite(tokens, self);
        if (!hasJustArrived)
        {
            if (node.SessionHistory.Check(latest) is { } error)
            {
                var isOfOtherCluster =
                    latest.Site.FirstId != self?.FirstId && latest.ClusterId != node.History.ClusterId;
                var hint =
                    self is not null && isOfOtherCluster
                        ? ". To use a session from another site, that site must be linked"
                        : "";
                return SessionCheck.Rejection(field, error + hint, latest);
            }

            own = latest;
        }

        // 3. Collect the tokens of the other sites.
        if (self is not null && (hasJustArrived || count > 1))
        {
            others = Split(text, tokens, self, hasJustArrived, ref own);
        }

        return null;
    }

    /// <summary>
    /// The token with which a session goes on after its own was rejected. It keeps the tokens of the other sites.
    /// </summary>
    public string Restart(string rejected)
    {
        var restart = At(node.Store.Applied.Revision).ToRestartString();
        Span<SessionToken> tokens =
            stackalloc SessionToken[Math.Min(rejected.Length / TokenLength, SitesDefinition.MaxSites)];
        if (tokens.Length < 2 || !TryParse(rejected, tokens) || Self is not { } self || !IsFromKnownSite(tokens))
        {
            return restart;
        }

        var own = default(SessionToken);
        return restart + Split(rejected, tokens, self, ComesFromOtherSite(tokens, self), ref own).Text;
    }

    /// <summary>Parses as many concatenated tokens as the span has room for. A single one may be shorter.</summary>
    private static bool TryParse(ReadOnlySpan<char> text, Span<SessionToken> tokens)
    {
        if (tokens.Length == 1)
        {
            return SessionToken.TryParse(text, out tokens[0]);
        }

        var isValid = text.Length == tokens.Length * TokenLength;
        for (var at = 0; isValid && at < tokens.Length; at++)
        {
            isValid = SessionToken.TryParse(text.Slice(at * TokenLength, TokenLength), out tokens[at]);
        }

        return isValid;
    }

    /// <summary>Whether the latest token is from this site, or from another site whose tokens count here.</summary>
    private bool IsFromKnownSite(ReadOnlySpan<SessionToken> tokens) =>
        Self is { } self && (tokens[0].Site.FirstId == self.FirstId || ComesFromOtherSite(tokens, self));

    /// <summary>
    /// Whether this node may not know all sites yet, as while it replays its log or is rebuilt. It must not reject a
    /// token of an unknown site then, because that would end a valid session.
    /// </summary>
    private bool MayLackSites() =>
        node.Consensus.Leadership is { Leader: null } or { IsRebuilding: true }
        || (node.Consensus.Status is var status && (status.IsNew || status.AppliedIndex < status.CommitIndex));

    /// <summary>
    /// Whether another site has issued the latest token. To rule out an unrelated cluster, some token in the header
    /// must be from this site or from one that it knows. So a session may still arrive from a site that was just
    /// removed.
    /// </summary>
    private bool ComesFromOtherSite(ReadOnlySpan<SessionToken> tokens, OwnSite self)
    {
        var latest = tokens[0].Site.FirstId;
        if (latest == self.FirstId || latest == 0)
        {
            return false;
        }

        // A site that this one has never known may just have been added to a table, and nothing could wait for it.
        if (!node.Sites.Sessions.IsLinked(latest) && !node.Sites.Sessions.WasRemoved(latest))
        {
            return false;
        }

        foreach (var token in tokens)
        {
            if (token.Site.FirstId == self.FirstId || node.Sites.Sessions.IsLinked(token.Site.FirstId))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Extracts the other sites' tokens from a header.</summary>
    /// <param name="own">
    /// If it is still the default, it receives this site's token from an earlier visit, provided that is still valid.
    /// </param>
    private OtherSites Split(
        string text,
        ReadOnlySpan<SessionToken> tokens,
        OwnSite self,
        bool hasJustArrived,
        ref SessionToken own
    )
    {
        // The response's token must have room for this site, so the site of the oldest visit may drop out.
        Span<char> kept = stackalloc char[(SitesDefinition.MaxSites - 1) * TokenLength];
        Span<SitePosition> positions = stackalloc SitePosition[SitesDefinition.MaxSites - 1];
        var count = 0;

        // Unless the session has just arrived, the first token is this site's own.
        for (var at = hasJustArrived ? 0 : 1; at < tokens.Length; at++)
        {
            var token = tokens[at];
            if (token.Site.FirstId == self.FirstId)
            {
                own = own == default && node.SessionHistory.Check(token) is null ? token : own;
            }
            else if (count < positions.Length)
            {
                text.AsSpan(at * TokenLength, TokenLength).CopyTo(kept[(count * TokenLength)..]);
                positions[count++] = token.Site;
            }
        }

        return new OtherSites(
            ImmutableArray.Create(positions[..count]),
            new string(kept[..(count * TokenLength)]),
            hasJustArrived ? text : null
        );
    }
}

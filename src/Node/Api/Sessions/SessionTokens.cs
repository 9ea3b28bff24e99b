using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Replication.Sites;

namespace RaftCluster.Node.Api;

/// <summary>
/// Makes and reads the text of <c>Raft-Session</c>. It has one <see cref="SessionToken"/> for each site that the
/// session has been at, the latest first. A site renews its own, and repeats the others.
/// </summary>
internal sealed class SessionTokens(NodeServices node)
{
    private const int Length = SessionToken.SiteTextLength;
    private const string NoToken = "holds no session token: send back the Raft-Session of a response";

    private readonly SharedRevision _shared = new(node.Store);
    private volatile Identity? _identity;
    private volatile SiteProgress? _progress;

    /// <summary>How far this node has the changes of other sites. It is another object once that has changed.</summary>
    public SiteProgress Progress
    {
        get
        {
            if (_progress is not { } progress || progress.Revision < node.Store.SiteRevisions.Links)
            {
                using var rows = node.Store.Read();
                _progress = progress = new SiteProgress(rows, node.Definitions);
            }

            return progress;
        }
    }

    /// <summary>This site; null if the cluster is none, or may have nodes that can't read a site's token.</summary>
    private OwnSite? Self
    {
        get
        {
            if (_identity is not { } identity || identity.Revision < node.Store.SiteRevisions.Links)
            {
                using var rows = node.Store.Read();
                var self = OwnSite.Read(rows);
                _identity = identity = new(
                    rows.Position.Revision,
                    PageFeatures.Of(self?.Format).Sessions ? self : null
                );
            }

            return identity.Self;
        }
    }

    /// <summary>The token of a session that has seen a revision.</summary>
    /// <param name="term">The term of the leader that reported it, if this node may not have applied it yet.</param>
    /// <param name="leader">What that leader had applied.</param>
    public SessionToken At(long revision, long term = 0, LeaderMark? leader = null)
    {
        var token = node.SessionHistory.At(revision, term);
        if (Self is not { } self)
        {
            return token;
        }

        // A follower may respond to a write before it has applied it.
        var applied = node.Store.Applied;
        var (shared, time) =
            revision <= applied.Revision
                ? (_shared.UpTo(revision), applied.Time)
                : (Math.Min(revision, leader?.SharedRevision ?? revision), leader?.Time ?? long.MaxValue);
        return token with { Site = new SitePosition(self.Lineage, self.Id, shared, time) };
    }

    /// <summary>Reads a client's token.</summary>
    /// <param name="field">The header or parameter that has it, for the error.</param>
    /// <param name="text">The token.</param>
    /// <param name="own">What the session has seen in this cluster; the default for nothing, or with an error.</param>
    /// <param name="others">
    /// What it has seen at other sites; null for nothing. With an error it has at most the token to send back.
    /// </param>
    /// <returns>The error; null if the token is valid here.</returns>
    public Problem? Read(string field, string text, out SessionToken own, out OtherSites? others)
    {
        (own, others) = (default, null);
        var count = Math.Max(1, text.Length / Length);
        Span<SessionToken> tokens = stackalloc SessionToken[Math.Min(count, SitesDefinition.MaxSites)];
        if (count > tokens.Length || !TryParse(text, tokens))
        {
            return Problem.Malformed(field, $"{field} {NoToken}");
        }

        var latest = tokens[0];
        if (latest.Site.Lineage != 0 && !KnowsSiteOf(tokens) && MayLackSites())
        {
            others = new OtherSites(Positions: [], Text: "", Arrival: text);
            return new Problem(ProblemCode.NotCaughtUp, "this node does not know the sites yet; nothing was done")
            {
                Retryable = true,
            };
        }

        var self = Self;
        var hasJustArrived = self is not null && ComesFromOtherSite(tokens, self);
        if (!hasJustArrived)
        {
            if (node.SessionHistory.Check(latest) is { } error)
            {
                var isOfOtherCluster =
                    latest.Site.Lineage != self?.Lineage && latest.ClusterId != node.History.ClusterId;
                var hint = self is not null && isOfOtherCluster ? ". Another site must be linked, and run 0.5.0" : "";
                return SessionCheck.Rejection(field, error + hint, latest);
            }

            own = latest;
        }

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
            stackalloc SessionToken[Math.Min(rejected.Length / Length, SitesDefinition.MaxSites)];
        if (tokens.Length < 2 || !TryParse(rejected, tokens) || Self is not { } self || !KnowsSiteOf(tokens))
        {
            return restart;
        }

        var own = default(SessionToken);
        return restart + Split(rejected, tokens, self, ComesFromOtherSite(tokens, self), ref own).Text;
    }

    private static bool TryParse(ReadOnlySpan<char> text, Span<SessionToken> tokens)
    {
        if (tokens.Length == 1)
        {
            return SessionToken.TryParse(text, out tokens[0]);
        }

        var isValid = text.Length == tokens.Length * Length;
        for (var at = 0; isValid && at < tokens.Length; at++)
        {
            isValid = SessionToken.TryParse(text.Slice(at * Length, Length), out tokens[at]);
        }

        return isValid;
    }

    private bool KnowsSiteOf(ReadOnlySpan<SessionToken> tokens) =>
        Self is { } self && (tokens[0].Site.Lineage == self.Lineage || ComesFromOtherSite(tokens, self));

    /// <summary>
    /// A node that replays its log or is rebuilt would take a site's token for a stranger's, and end that session.
    /// </summary>
    private bool MayLackSites() =>
        node.Consensus.Leadership is { Leader: null } or { IsRebuilding: true }
        || (node.Consensus.Status is var status && (status.IsNew || status.AppliedIndex < status.CommitIndex));

    /// <summary>
    /// Whether another site has issued the latest token. One that is no longer linked counts if the session has also
    /// been at a site that is. Otherwise it can't be told from an unrelated cluster.
    /// </summary>
    private bool ComesFromOtherSite(ReadOnlySpan<SessionToken> tokens, OwnSite self)
    {
        if (tokens[0].Site.Lineage == self.Lineage || tokens[0].Site.Lineage == 0)
        {
            return false;
        }

        foreach (var token in tokens)
        {
            if (token.Site.Lineage == self.Lineage || Progress.NameOf(token.Site.Lineage) is not null)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Separates the other sites' tokens from this site's, which is dropped if its history is lost.</summary>
    private OtherSites Split(
        string text,
        ReadOnlySpan<SessionToken> tokens,
        OwnSite self,
        bool hasJustArrived,
        ref SessionToken own
    )
    {
        // The response's token must have room for this site, so the site of the oldest visit may drop out.
        Span<char> kept = stackalloc char[(SitesDefinition.MaxSites - 1) * Length];
        Span<SitePosition> positions = stackalloc SitePosition[SitesDefinition.MaxSites - 1];
        var count = 0;
        for (var at = hasJustArrived ? 0 : 1; at < tokens.Length; at++)
        {
            var token = tokens[at];
            if (token.Site.Lineage == self.Lineage)
            {
                own = own == default && node.SessionHistory.Check(token) is null ? token : own;
            }
            else if (count < positions.Length)
            {
                text.AsSpan(at * Length, Length).CopyTo(kept[(count * Length)..]);
                positions[count++] = token.Site;
            }
        }

        return new OtherSites(
            ImmutableArray.Create(positions[..count]),
            new string(kept[..(count * Length)]),
            hasJustArrived ? text : null
        );
    }

    private sealed record Identity(long Revision, OwnSite? Self);
}

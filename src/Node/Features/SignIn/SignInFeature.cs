using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Operations.Metrics;
using static RaftCluster.Node.Http.RouteVerb;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>Sign-in: the cluster accepts the JWTs of identity providers, which it calls issuers.</summary>
internal sealed class SignInFeature : IFeature
{
    private static readonly Route _issuers = new("/v1/issuers", Get(IssuerEndpoint.ListAsync, IssuerSpec.List));

    private static readonly Route _issuer = new(
        "/v1/issuers/{name}",
        Get(IssuerEndpoint.GetAsync, IssuerSpec.Get),
        Put(Audited.As("issuer.define", IssuerEndpoint.PutAsync, IssuerEndpoint.WriteAuditedBody), IssuerSpec.Put),
        Delete(Audited.As("issuer.delete", IssuerEndpoint.DeleteAsync), IssuerSpec.Delete)
    );

    private static readonly Route _issuerRefresh = new(
        "/v1/issuers/{name}/refresh",
        Post(IssuerEndpoint.RefreshAsync, IssuerSpec.Refresh)
    );

    public IReadOnlyList<Route> Routes => [_issuers, _issuer, _issuerRefresh];

    public IReadOnlyList<SeriesDefinition> Series => [];

    public void Register(HttpServices node, ILoggerFactory logging)
    {
        var issuers = new IssuerDirectory(node.Store);
        var keys = new IssuerKeys(
            node.Consensus,
            node.Gate,
            issuers,
            new KeyFetcher(node.Options.IssuerAllow, node.Time),
            node.Time,
            // Only the leader fetches an identity provider's keys, so a follower sends it this request.
            (leader, name, limit) =>
                node.Forwarder.TryPostAsync(leader, IssuerEndpoint.ThrottledRefreshOf(name), limit),
            node.Health.Ending
        );
        node.Add(keys);
        if (node.Authenticator is { } authenticator)
        {
            authenticator.Users = new JwtSource(authenticator, new JwtCallers(issuers, node.Consensus), keys);
        }
    }

    public Route? FindRoute(Call call)
    {
        var path = call.Target.Path;
        if (path.StartsWith(IssuerEndpoint.Root, StringComparison.Ordinal))
        {
            return IssuerEndpoint.IsRefresh(path) ? _issuerRefresh : _issuer;
        }

        return path == _issuers.Path ? _issuers : null;
    }

    public Task? TryRespond(Call call, Result result) =>
        result switch
        {
            IssuerFound found => IssuerResponses.WriteAsync(call, found).AsTask(),
            IssuerDefined defined => IssuerResponses.WriteAsync(call, defined).AsTask(),
            IssuersListed listed => IssuerResponses.WriteAsync(call, listed).AsTask(),
            _ => null,
        };
}

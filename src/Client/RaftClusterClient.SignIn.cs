using System.Diagnostics.CodeAnalysis;

namespace RaftCluster.Client;

/// <content>Issuers of JWTs, and the caller's own identity.</content>
public partial class RaftClusterClient
{
    /// <summary>Manages the identity providers whose JWTs the cluster accepts.</summary>
    public IssuerCatalog Issuers => new(_dispatcher, _requests);

    /// <summary>
    /// Returns a view of this client for one user. All its calls, feeds and renewals carry that user's token and
    /// session. It shares this client's connections, so create one for each request. It needs no disposal.
    /// </summary>
    /// <param name="token">The user's token or JWT. The view never renews it.</param>
    /// <param name="session">The user's session, as from a cookie; null starts a new one.</param>
    /// <exception cref="ArgumentException">The token is null or blank, or a header can't carry it.</exception>
    [SuppressMessage("Naming", "CA1716", Justification = "The TypeScript client has the same name.")]
    public virtual RaftClusterClient As(string token, ClientSession? session = null)
    {
        var valid =
            HeaderText.OrNone(token, "The token")
            ?? throw new ArgumentException("A token is required to act as a user.", nameof(token));
        return new RaftClusterClient(Options.WithOnlyToken(valid), this, session ?? new ClientSession());
    }

    /// <summary>
    /// Signs the user out. It drops the token that <see cref="RaftClusterOptions.RenewToken"/> has returned, and ends
    /// the user's work: feeds and workers throw <c>unauthenticated</c>, locks and leases signal <c>Lost</c>, and
    /// replicas pause. A running call continues only with a token of the same user. Don't call it when a service
    /// rotates its token. It has no effect on a view, or if the token is fixed.
    /// </summary>
    public void ForgetToken() => _dispatcher.Tokens?.Forget();

    /// <summary>Returns the name and the rights that the client's token or JWT has.</summary>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<CallerIdentity> WhoAmIAsync(CancellationToken cancellation = default)
    {
        var call = new Call(HttpMethod.Get, "/v1/whoami") { Name = "whoami" };
        return Requests.Body(await _dispatcher.SendAsync(call, cancellation), ClientJson.Default.CallerIdentity);
    }
}

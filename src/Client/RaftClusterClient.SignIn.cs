namespace RaftCluster.Client;

/// <content>Issuers of JWTs, and the caller's own identity.</content>
public partial class RaftClusterClient
{
    /// <summary>Manages the identity providers whose JWTs the cluster accepts.</summary>
    public IssuerCatalog Issuers => new(_dispatcher, _requests);

    /// <summary>
    /// Drops the token that <see cref="RaftClusterOptions.RenewToken"/> has returned, so that the next request asks for
    /// another. Call it when the user signs out. Watches that are open continue until you cancel them.
    /// </summary>
    public void ForgetToken() => _transport.ForgetToken();

    /// <summary>Returns the name and the rights that the client's token or JWT has.</summary>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<CallerIdentity> WhoAmIAsync(CancellationToken cancellation = default)
    {
        var call = new Call(HttpMethod.Get, "/v1/whoami") { Name = "whoami" };
        return Requests.Body(await _dispatcher.SendAsync(call, cancellation), ClientJson.Default.CallerIdentity);
    }
}

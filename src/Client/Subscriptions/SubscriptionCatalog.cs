namespace RaftCluster.Client;

/// <summary>The subscriptions of a cluster: <c>/v1/subscriptions</c>.</summary>
public sealed class SubscriptionCatalog
{
    private readonly SubscriptionCalls _calls;

    internal SubscriptionCatalog(SubscriptionCalls calls) => _calls = calls;

    /// <summary>Returns a client for one subscription, which need not exist yet. No request is sent.</summary>
    /// <param name="name">Its name: 1 to 64 letters, digits, <c>-</c>, <c>_</c> or <c>.</c>.</param>
    public SubscriptionClient this[string name] => new(name, _calls);

    /// <summary>Lists the subscriptions that this client's token may use, in order of name.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task<IReadOnlyList<SubscriptionStatus>> ListAsync(CancellationToken cancellationToken = default) =>
        _calls.SendAsync<IReadOnlyList<SubscriptionStatus>>(
            SubscriptionCalls.Read("list", SubscriptionCalls.Path),
            static json => [.. json.GetProperty("items").EnumerateArray().Select(SubscriptionJson.StatusOf)],
            cancellationToken
        );
}

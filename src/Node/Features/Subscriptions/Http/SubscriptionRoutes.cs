using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Access;
using static RaftCluster.Node.Http.RouteVerb;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// The routes of subscriptions. All but <c>/secret</c> require only the right to read, because <c>Api</c> checks access
/// against the rows that each subscription covers.
/// </summary>
internal static class SubscriptionRoutes
{
    /// <summary>The path of the list.</summary>
    public const string Root = "/v1/subscriptions";

    private const string One = Root + "/{name}";

    /// <summary>
    /// All routes of subscriptions. Each verb has its handler and its OpenAPI description. <c>Audited.As</c> records
    /// the request in the audit log, and <c>HiddenSecrets.Write</c> removes secrets from the logged body.
    /// </summary>
    public static Route[] All { get; } =
    [
        Of(Root, Get(SubscriptionCalls.ListAsync, SubscriptionSpec.List)),
        Of(
            One,
            Get(SubscriptionCalls.GetAsync, SubscriptionSpec.Get),
            Put(
                Audited.As("subscription.define", SubscriptionCalls.PutAsync, HiddenSecrets.Write),
                SubscriptionSpec.Put
            ),
            Delete(Audited.As("subscription.delete", SubscriptionCalls.DeleteAsync), SubscriptionSpec.Delete)
        ),
        // A take may wait for events, so it stays open. Although it is a POST, it counts as a read for rate limits.
        Of(
            One + "/take",
            Open(Post(SubscriptionCalls.TakeAsync, SubscriptionSpec.Take)) with
            {
                Kind = RequestKind.Read,
            }
        ),
        // These finish or renew a claim that the caller already has, so they are exempt from rate limits.
        Of(One + "/settle", Exempt(Post(SubscriptionCalls.SettleAsync, SubscriptionSpec.Settle))),
        Of(One + "/extend", Exempt(Post(SubscriptionCalls.ExtendAsync, SubscriptionSpec.Extend))),
        Of(
            One + "/pause",
            Post(
                Audited.As("subscription.pause", SubscriptionCalls.PauseAsync, HiddenSecrets.Write),
                SubscriptionSpec.Pause
            )
        ),
        Of(
            One + "/resume",
            Post(
                Audited.As("subscription.resume", SubscriptionCalls.ResumeAsync, HiddenSecrets.Write),
                SubscriptionSpec.Resume
            )
        ),
        Of(
            One + "/replay",
            Post(
                Audited.As("subscription.replay", SubscriptionCalls.ReplayAsync, HiddenSecrets.Write),
                SubscriptionSpec.Replay
            )
        ),
        // This one is built without Of, so it keeps a route's default: it needs an administrator.
        new(
            One + "/secret",
            Post(
                Audited.As("subscription.secret", SubscriptionCalls.SecretAsync, HiddenSecrets.Write),
                SubscriptionSpec.Secret
            )
        )
        {
            Capability = Capability.Subscriptions,
        },
        Of(
            One + "/dead",
            Get(SubscriptionCalls.ListLettersAsync, SubscriptionSpec.ListLetters),
            Delete(Audited.As("subscription.discard", SubscriptionCalls.DiscardAsync), SubscriptionSpec.Discard)
        ),
    ];

    /// <summary>The route of a path; null when it is none of these.</summary>
    public static Route? Find(string path)
    {
        if (!path.StartsWith(Root + "/", StringComparison.Ordinal))
        {
            return path == Root ? All[0] : null;
        }

        // Replace the subscription's name with {name}, and look for the route with that template.
        var end = path.IndexOf('/', Root.Length + 1);
        var template = end < 0 ? One : One + path[end..];
        return Array.Find(All, route => route.Path == template);
    }

    private static Route Of(string path, params RouteVerb[] verbs) =>
        new(path, verbs)
        {
            Capability = Capability.Subscriptions,
            RightToRead = Right.Read,
            RightToWrite = Right.Read,
            // Admits tokens that are limited to some rows. The path names no rows, so their scopes are checked later.
            CheckScope = EarlyRejection.NoCheck,
        };
}

using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Access;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// The HTTP handlers under <c>/v1/subscriptions</c>. They parse the requests, and pass them to <c>Api</c>.
/// </summary>
/// <remarks>
/// <c>Query.Take</c> consumes a parameter, and <c>RejectUnknown</c> returns an error for any that is left. So a handler
/// takes its own parameters before it calls <c>WithName</c>. A <c>body</c> is passed on so that a follower can forward
/// the request to the leader.
/// </remarks>
internal static class SubscriptionCalls
{
    /// <summary>The default number of events in a claim, and of dead letters on a page.</summary>
    public const int DefaultCount = 100;

    private const int MaxDefinitionLength = 64 << 10;
    private const int MaxSettlementLength = 1 << 20;

    private delegate ValueTask JsonHandler(string name, JsonElement json, byte[] body);

    public static ValueTask ListAsync(Call call) =>
        call.Query.RejectUnknown() is { } problem ? call.RejectAsync(problem) : SubscriptionRequests.ListAsync(call);

    public static ValueTask GetAsync(Call call) => WithName(call, SubscriptionRequests.GetAsync);

    public static ValueTask PauseAsync(Call call) => WithName(call, SubscriptionRequests.PauseAsync);

    public static ValueTask ResumeAsync(Call call) => WithName(call, SubscriptionRequests.ResumeAsync);

    public static ValueTask DiscardAsync(Call call) => WithName(call, SubscriptionRequests.DiscardLettersAsync);

    public static ValueTask DeleteAsync(Call call) =>
        WithName(
            call,
            static (request, name) => WritePath.RunAsync(request, new SubscriptionRemoval(name), body: default)
        );

    public static ValueTask PutAsync(Call call) =>
        WithJsonAsync(
            call,
            MaxDefinitionLength,
            (name, json, body) =>
                SubscriptionInput.Read(json, out var input) is { } fault
                    ? call.RejectAsync(Rejections.OfInput(fault))
                    : WritePath.RunAsync(call, new SubscriptionPut(name, input), body)
        );

    /// <summary>Reports which events of a worker's claim are done, have failed, or were not started.</summary>
    public static ValueTask SettleAsync(Call call) =>
        WithJsonAsync(
            call,
            MaxSettlementLength,
            (name, json, body) => WorkerRequests.SettleAsync(call, name, json, body)
        );

    public static ValueTask ExtendAsync(Call call) =>
        WithJsonAsync(
            call,
            MaxDefinitionLength,
            (name, json, body) => WorkerRequests.ExtendAsync(call, name, json, body)
        );

    /// <summary>
    /// Restarts the subscription from a revision (<c>"from"</c>), or delivers its dead letters again
    /// (<c>"dead":true</c>).
    /// </summary>
    public static ValueTask ReplayAsync(Call call) =>
        WithJsonAsync(
            call,
            MaxDefinitionLength,
            (name, json, body) =>
            {
                var reader = new ObjectReader(json);
                var hasFrom = reader.Has("from");
                var replaysLetters = reader.Flag("dead");

                // "from" is a revision, or the word "now". Reading a member consumes it, so after a word the integer is
                // null, which means "from the next change".
                var word = reader.Kind("from") == JsonValueKind.String ? reader.Text("from") : null;
                const long MaxRevision = Operation.Compact.HighestRaise;
                var from = reader.Integer("from", min: 0, MaxRevision);
                reader.End();
                // The body must have exactly one of "from" and "dead".
                if (hasFrom == replaysLetters || word is not (null or "now"))
                {
                    reader.Fail(
                        "from",
                        "must be a revision, 0 for all rows, or \"now\"; or specify \"dead\":true instead"
                    );
                }

                if (reader.Fault is { } fault)
                {
                    return call.RejectAsync(Rejections.OfInput(fault));
                }

                return replaysLetters
                    ? SubscriptionRequests.ReplayLettersAsync(call, name, body)
                    : WritePath.RunAsync(call, new SubscriptionReplay(name, from), body);
            }
        );

    /// <summary>Replaces a webhook's signing secret. Without a body, the cluster generates the new one.</summary>
    public static ValueTask SecretAsync(Call call)
    {
        if (
            call.Http.Features.Get<Microsoft.AspNetCore.Http.Features.IHttpRequestBodyDetectionFeature>()
                is { CanHaveBody: false }
            || call.Request.ContentLength == 0
        )
        {
            return WithName(
                call,
                static (request, name) => WritePath.RunAsync(request, new SecretChange(name, key: null), body: default)
            );
        }

        return WithJsonAsync(
            call,
            MaxDefinitionLength,
            (name, json, body) =>
            {
                var reader = new ObjectReader(json);
                var key = PushInput.ReadKey(reader);
                reader.End();
                return reader.Fault is { } fault
                    ? call.RejectAsync(Rejections.OfInput(fault))
                    : WritePath.RunAsync(call, new SecretChange(name, key), body);
            }
        );
    }

    /// <summary>Claims events for a worker. With <c>?wait=</c>, it waits that long for some to arrive.</summary>
    public static ValueTask TakeAsync(Call call)
    {
        var options = call.Options;
        // The worker's name is only validated. Claims are identified by their numbers.
        var worker = call.Query.Take("worker");
        var problem = ReadCount("most", call.Query.Take("most"), WorkerRequests.MaxEvents, out var max);
        if (worker?.Length > FieldLimits.MaximumOwnerLength)
        {
            problem ??= Problem.Malformed(
                "worker",
                $"worker may have at most {FieldLimits.MaximumOwnerLength} characters"
            );
        }

        if ((problem ?? call.Query.RejectUnknown("worker", "most")) is { } error)
        {
            return call.RejectAsync(error);
        }

        var wait = options.WaitParameter ?? TimeSpan.Zero;
        if (options.WaitParameter is not null && !options.IsForwarded)
        {
            // The wait is for events, so the request's timeout is that plus the node's default timeout, for saving the
            // claim. A forwarded request brings its timeout along.
            var timeout = wait + call.Api.Options.Wait;
            options.Wait = timeout < RequestOptions.MaxWait ? timeout : RequestOptions.MaxWait;
        }

        return WithName(
            call,
            (request, name) => WorkerRequests.TakeAsync(request, name, max, wait, () => Recheck(call))
        );
    }

    public static ValueTask ListLettersAsync(Call call)
    {
        var after = call.Query.Take("after");
        var problem = ReadCount("limit", call.Query.Take("limit"), SubscriptionRequests.MaxLetters, out var max);
        if (after is not null && EventIds.Parse(after, out _) is { } error)
        {
            problem ??= Problem.Malformed("after", $"after {error}");
        }

        return problem is not null
            ? call.RejectAsync(problem)
            : WithName(call, (request, name) => SubscriptionRequests.ListLettersAsync(request, name, after, max));
    }

    // Authenticates the caller again after a long wait, in which its token may have been revoked.
    private static Problem? Recheck(Call call)
    {
        if (call.Api.Authenticator is not { } authenticator)
        {
            return null;
        }

        var caller = authenticator.Find(HttpCredentials.Of(call.Request, call.Api.Options.Security));
        // Use the token's current rights from now on. A revoked token stays as the caller, because null would mean that
        // authentication is off.
        call.Caller = caller ?? call.Caller;
        return caller is null ? new Problem(ProblemCode.Unauthenticated, "the token was revoked meanwhile") : null;
    }

    // Parses a count from 1 to max, which is DefaultCount if the parameter is missing. Returns the error, or null.
    private static Problem? ReadCount(string name, string? text, int max, out int count)
    {
        var read = text is not null ? Numbers.Read(text, 1, max) : DefaultCount;
        count = (int)(read ?? 0);
        return read is null ? Problem.Malformed(name, $"{name} must be a whole number from 1 to {max}") : null;
    }

    private static ValueTask WithName(Call call, Func<RequestContext, string, ValueTask> handler) =>
        ReadName(call, out var name) is { } problem ? call.RejectAsync(problem) : handler(call, name);

    // Reads the name and the JSON body, and runs the handler. The JSON is valid only until the handler ends.
    private static async ValueTask WithJsonAsync(Call call, int maxLength, JsonHandler handler)
    {
        using var request = await JsonRequest.ReadOrRejectAsync(call, ReadName(call, out var name), maxLength);
        if (request is not null)
        {
            await handler(name, request.Json, request.Body);
        }
    }

    // Reads the subscription's name from the path, and rejects parameters and headers that don't apply to
    // subscriptions.
    private static Problem? ReadName(Call call, out string name)
    {
        // For /v1/subscriptions/mail/take, the rest is "mail/take", and the name is "mail".
        var rest = call.Target.Path.AsSpan(SubscriptionRoutes.Root.Length + 1);
        var text = rest.IndexOf('/') is >= 0 and var end ? rest[..end] : rest;
        name = PercentEncoding.Decode(text) is { } bytes ? Encoding.UTF8.GetString(bytes) : "";
        if (!NodeName.IsValid(name) || !char.IsAsciiLetterOrDigit(name[0]))
        {
            return Problem.Malformed(
                "name",
                $"name is not a valid subscription name: {NodeName.Form}, with a letter or a digit first"
            );
        }

        return call.Query.RejectUnknown()
            ?? call.Options switch
            {
                { Durability: Durability.Leader } when call.IsWrite => Problem.Malformed(
                    HeaderNames.Durability,
                    "Raft-Durability must be quorum or all for a subscription, so that its progress can't be lost"
                ),
                _ => null,
            };
    }
}

using System.Text.Json;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Uses the subscription <c>s</c> of a node, as a worker does.</summary>
internal static class TestWorker
{
    public const string Path = "/v1/subscriptions/s";

    public static async Task<Answer> ExpectAsync(
        this TestNode node,
        int status,
        string verb,
        string target,
        string? body = null,
        params string[] headers
    )
    {
        var answer = await node.SendAsync(
            verb,
            target,
            body,
            body is null ? headers : ["Content-Type: application/json", .. headers]
        );
        Assert.True(answer.Status == status, $"{verb} {target} {body}: {answer.Status} {answer.Text}");
        return answer;
    }

    public static Task<Answer> SubscribeAsync(this TestNode node, string definition = "{}")
    {
        node.DateChanges();
        return node.ExpectAsync(201, "PUT", Path, definition);
    }

    /// <summary>
    /// Gives changes the cluster's time. By default they are from 1970, and so older than every hold.
    /// </summary>
    public static void DateChanges(this TestNode node)
    {
        if (node.Consensus.EntryTime() == 1)
        {
            node.Consensus.EntryTime = () => node.Consensus.Clock.GetUtcNow().ToUnixTimeMilliseconds() * 1000;
        }
    }

    /// <summary>Waits until a member of the status has a value.</summary>
    public static Task AwaitStatusAsync(this TestNode node, string member, string value) =>
        Eventually.HoldsAsync(
            $"a status whose {member} is {value}",
            async () => (await node.StatusAsync()).Text(member) == value
        );

    /// <summary>Waits for the events of a push's next request.</summary>
    public static async ValueTask<Delivery> NextAsync(this IDeliveries deliveries, CancellationToken cancellation)
    {
        while (true)
        {
            if (deliveries.TryNext() is { } delivery)
            {
                return delivery;
            }

            if (!await deliveries.WaitForNextAsync(cancellation))
            {
                throw new OperationCanceledException(cancellation);
            }
        }
    }

    public static async Task<JsonElement> StatusAsync(this TestNode node) =>
        (await node.ExpectAsync(200, "GET", Path)).Json;

    /// <summary>Takes events that must come.</summary>
    public static async Task<Taken> TakeAsync(this TestNode node, int most = 100)
    {
        var taken = new Taken((await node.ExpectAsync(200, "POST", $"{Path}/take?most={most}&wait=1m")).Json);
        Assert.NotEmpty(taken.Events);
        return taken;
    }

    public static async Task TakesNothingAsync(this TestNode node) =>
        Assert.Empty(new Taken((await node.ExpectAsync(200, "POST", $"{Path}/take")).Json).Events);

    public static Task<Answer> SettleAsync(this TestNode node, Taken taken, int status = 200) =>
        node.ExpectAsync(
            status,
            "POST",
            $"{Path}/settle",
            $$"""{"claim":{{taken.Claim}},"done":["{{string.Join("\",\"", taken.Ids)}}"]}"""
        );

    public static Task<Answer> FailAsync(this TestNode node, Taken taken, string after = "0s")
    {
        var again = taken.Ids.Select(id => $$"""{"id":"{{id}}","after":"{{after}}","why":"no paper"}""");
        return node.ExpectAsync(
            200,
            "POST",
            $"{Path}/settle",
            $$"""{"claim":{{taken.Claim}},"again":[{{string.Join(',', again)}}]}"""
        );
    }

    /// <summary>Takes and settles so many events.</summary>
    public static async Task<List<JsonElement>> DrainAsync(this TestNode node, int count)
    {
        var events = new List<JsonElement>();
        while (events.Count < count)
        {
            var taken = await node.TakeAsync(Math.Min(1000, count - events.Count));
            await node.SettleAsync(taken);
            events.AddRange(taken.Events);
        }

        return events;
    }

    public static string Text(this JsonElement json, string name) => json.GetProperty(name).ToString();

    /// <summary>An event as its operation and its key.</summary>
    public static string Show(JsonElement one) => $"{one.Text("op")} {one.Text("key")}";
}

/// <summary>The answer to a take.</summary>
internal sealed record Taken(JsonElement Json)
{
    public long Claim => Json.GetProperty("claim").GetInt64();

    public JsonElement[] Events => [.. Json.GetProperty("events").EnumerateArray()];

    public string[] Ids => [.. Events.Select(one => one.Text("id"))];

    public string[] Shown => [.. Events.Select(TestWorker.Show)];
}

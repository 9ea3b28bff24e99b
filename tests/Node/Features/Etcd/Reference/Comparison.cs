using System.Text.RegularExpressions;
using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;

namespace RaftCluster.Tests.Node.Features.Etcd.Reference;

/// <summary>A request that two servers answered differently.</summary>
/// <param name="Kind">What differs, without the values.</param>
/// <param name="Story">The run up to there, and both answers.</param>
/// <param name="Steps">How many requests it took.</param>
internal sealed record Difference(string Kind, string Story, int Steps);

/// <summary>Sends the same requests to etcd and to a node.</summary>
internal sealed partial class Comparison(Server etcd, Server node)
{
    /// <summary>Plays one run.</summary>
    /// <returns>The first difference; null when there is none.</returns>
    public async Task<Difference?> PlayAsync(IReadOnlyList<Step> steps)
    {
        var theirs = await Conversation.BeginAsync(etcd);
        var ours = await Conversation.BeginAsync(node);
        if (steps.All(static step => step.Answers is not null))
        {
            return await PlayAsync(steps, theirs, ours, null, null);
        }

        await using var theirWatches = await theirs.WatchAsync();
        await using var ourWatches = await ours.WatchAsync();
        try
        {
            return await PlayAsync(steps, theirs, ours, theirWatches, ourWatches);
        }
        catch (TimeoutException silent)
        {
            return Differ(steps, "", silent.Message);
        }
    }

    private static async Task<Difference?> PlayAsync(
        IReadOnlyList<Step> steps,
        Conversation theirs,
        Conversation ours,
        WatchTalk? theirWatches,
        WatchTalk? ourWatches
    )
    {
        for (var at = 0; at < steps.Count; at++)
        {
            if (steps[at].Answers is null)
            {
                await theirWatches!.SendAsync((WatchRequest)steps[at].Request);
                await ourWatches!.SendAsync((WatchRequest)steps[at].Request);
                continue;
            }

            var (expected, actual) = (await theirs.AskAsync(steps[at]), await ours.AskAsync(steps[at]));
            Learn(theirs, ours, expected.Message, actual.Message);
            var (left, right) = (Show(theirs, expected), Show(ours, actual));
            if (left != right)
            {
                return Differ(steps.Take(at + 1), left, right);
            }
        }

        if (theirWatches is null)
        {
            return null;
        }

        var (told, heard) = (await theirWatches.ReadAllAsync(), await ourWatches!.ReadAllAsync());
        return told == heard ? null : Differ(steps, told, heard);
    }

    private static void Learn(Conversation theirs, Conversation ours, IMessage? expected, IMessage? actual)
    {
        if (HeaderOf(expected) is not { } reference || HeaderOf(actual) is not { } header)
        {
            return;
        }

        var hasWritten = reference.Revision > theirs.Numbers.Last;
        theirs.Numbers.Learn(reference, hasWritten);
        ours.Numbers.Learn(header, hasWritten);
        if (expected is LeaseGrantResponse granted)
        {
            theirs.Numbers.Learn(granted);
            ours.Numbers.Learn((LeaseGrantResponse)actual!);
        }
    }

    private static ResponseHeader? HeaderOf(IMessage? answer) =>
        answer?.Descriptor.FindFieldByName("header").Accessor.GetValue(answer) as ResponseHeader;

    private static string Show(Conversation talk, Reply reply) =>
        reply.Message is null
            ? reply.Rest
            : $"{JsonFormatter.ToDiagnosticString(talk.Numbers.FromServer(reply.Message))}\n{reply.Rest}";

    private static Difference Differ(IEnumerable<Step> steps, string expected, string actual)
    {
        var all = steps.ToList();
        var first = expected.Zip(actual).TakeWhile(static pair => pair.First == pair.Second).Count();
        var kind = $"{all[^1].Json ?? all[^1].Method}: {Around(expected, first)} | {Around(actual, first)}";
        return new Difference(
            Values().Replace(kind, "#"),
            $"{string.Join('\n', all)}\n  etcd: {expected}\n  node: {actual}",
            all.Count
        );
    }

    private static string Around(string text, int at) =>
        text[Math.Min(text.Length, Math.Max(0, at - 15))..Math.Min(text.Length, at + 25)];

    [GeneratedRegex("[0-9]+")]
    private static partial Regex Values();
}

using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Many writes of one request: proposed together in their order, and each decided by itself.</summary>
internal static class BatchWrite
{
    /// <summary>The most items.</summary>
    public const int MaximumItems = 1024;

    /// <summary>Reads the items, which are strict JSON already.</summary>
    public static Fault? Read(JsonElement json, int longestValue, out BatchItem[] items)
    {
        items = [];
        var reader = new ObjectReader(json);
        var list = reader.Take("items");
        reader.End();
        if (list is null)
        {
            reader.Fail("items", "is missing");
        }

        if (reader.Fault is { } fault)
        {
            return fault;
        }

        if (list!.Value.ValueKind != JsonValueKind.Array)
        {
            return new Fault("items", $"is {ColumnTypes.Describe(list.Value)}: an array is expected");
        }

        var count = list.Value.GetArrayLength();
        if (count is 0 or > MaximumItems)
        {
            return new Fault("items", $"has {count} items: 1 to {MaximumItems} are expected");
        }

        items = new BatchItem[count];
        var at = 0;
        foreach (var item in list.Value.EnumerateArray())
        {
            if (BatchItem.Read(item, Places.Item("items", at), longestValue, out items[at]) is { } wrong)
            {
                return wrong;
            }

            at++;
        }

        return null;
    }

    /// <summary>Proposes the items on this node, which leads.</summary>
    public static async Task<Decision[]> DecideAsync(RequestContext request, BatchItem[] items, Deadline deadline)
    {
        if (items.Max(item => item.OldestVersion) is > 0 and var needed)
        {
            // Whether it may be or not, each item is told for itself.
            _ = await request.Node.Consensus.AllowAsync(needed, deadline.Token);
        }

        var decisions = new Task<Decision>[items.Length];
        for (var at = 0; at < items.Length; at++)
        {
            decisions[at] = Proposals.DecideAsync(request, items[at], KeyOf(request, items[at]), deadline, held: true).AsTask();
        }

        request.Node.Consensus.ProposeHeld();
        // All of them: none may go on with this request's deadline when that is over.
        return await Task.WhenAll(decisions);
    }

    /// <summary>The name under which an item's outcome is kept; null for none.</summary>
    public static IdempotencyTerms? KeyOf(RequestContext request, BatchItem item) =>
        item.Key is { } name ? Proposals.KeyOf(request, name, item.Hash) : null;

    /// <summary>The latest revision that an outcome is of; null when there is none.</summary>
    public static long? Latest(Decision[] decisions)
    {
        long? latest = null;
        foreach (var decision in decisions)
        {
            if (decision.Proposal is Proposal.Done { Outcome.Revision: var revision } && (latest is null || revision > latest))
            {
                latest = revision;
            }
        }

        return latest;
    }
}

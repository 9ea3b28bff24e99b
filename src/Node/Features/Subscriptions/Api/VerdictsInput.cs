using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// What a worker reports about the events of its claim, parsed from the body of a settle request:
/// <c>{"done":[ID,…],"release":[ID,…],"again":[{"id":ID,"after":"5s","why":"…"},…]}</c>. The released events were not
/// started, and those in <c>again</c> have failed.
/// </summary>
internal sealed class VerdictsInput
{
    private readonly Dictionary<EventPosition, string> _listOfEvent = [];

    public List<WorkerVerdict> Verdicts { get; } = [];

    /// <summary>Each id with the name of its list, for the leader to check against the subscription.</summary>
    public List<(string List, string Id)> Ids { get; } = [];

    /// <summary>Reads the three lists. An error is recorded in the reader.</summary>
    public static VerdictsInput Read(ObjectReader reader)
    {
        var input = new VerdictsInput();
        input.ReadIdList(reader, "done");
        input.ReadIdList(reader, "release");
        input.ReadFailures(reader);
        return input;
    }

    private void ReadIdList(ObjectReader reader, string list)
    {
        _ = SubscriptionInput.ReadStrings(reader, list, WorkerRequests.MaxEvents, AddVerdict);

        // Called for each id of the list. It returns the error, or null.
        string? AddVerdict(string id)
        {
            var error = ReadId(id, list, out var position);
            Verdicts.Add(new WorkerVerdict(position, IsDone: list == "done") { IsReleased = list == "release" });
            return error;
        }
    }

    private void ReadFailures(ObjectReader reader)
    {
        foreach (var (index, json) in SubscriptionInput.ReadItems(reader, "again", WorkerRequests.MaxEvents).Index())
        {
            var item = new ObjectReader(json);
            if (ReadId(item.Text("id") ?? "", "again", out var position) is { } error)
            {
                item.Fail("id", error);
            }

            var after = SubscriptionInput.Time(item, "after", TimeSpan.Zero, Ledger.MaxPause);
            Verdicts.Add(new WorkerVerdict(position, IsDone: false, after, item.Text("why")));
            item.End();
            if (item.Fault is { } fault)
            {
                reader.Fail(fault.In(JsonPaths.Item("again", index)));
            }
        }
    }

    /// <returns>The error; null if the id is valid.</returns>
    private string? ReadId(string id, string list, out EventPosition position)
    {
        Ids.Add((list, id));
        if (EventIds.Parse(id, out position) is { } malformed)
        {
            return malformed;
        }

        // An event may be repeated within a list, but two lists would be two different verdicts.
        var isInOneList = _listOfEvent.TryAdd(position, list) || _listOfEvent[position] == list;
        return isInOneList ? null : $"is in {_listOfEvent[position]} too";
    }
}

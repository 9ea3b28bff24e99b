using System.Text.Json.Nodes;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>
/// Takes and settles the events of one site's subscription, replays it, and judges each event that comes.
/// </summary>
internal sealed class SiteWorkers(LinkedSites sites, SimulatedSite site, SharedHistory history, World world)
{
    private const string Name = "jobs";
    private const string Path = $"/v1/subscriptions/{Name}";

    private static readonly TimeSpan _claimTime = TimeSpan.FromSeconds(4);

    /// <summary>With few retries, events become dead letters.</summary>
    private readonly int _retries = world.Pick<int>([1, 2, 20]);

    private readonly double _failureChance = world.Pick<double>([0.1, 0.5]);
    private readonly double _skipChance = world.Pick<double>([0, 0, 0.3]);
    private readonly Dictionary<SharedWrite, string> _ids = [];

    /// <summary>For each event, when a worker first did it.</summary>
    private readonly Dictionary<SharedWrite, TimeSpan> _doneAt = [];

    /// <summary>For each event, until when a worker certainly has it.</summary>
    private readonly Dictionary<SharedWrite, TimeSpan> _claimedUntil = [];

    /// <summary>For each event, when a worker learned that it was settled as done.</summary>
    private readonly Dictionary<SharedWrite, TimeSpan> _settledAt = [];

    /// <summary>The revisions of restored dead letters. The restored progress may have their events too.</summary>
    private readonly HashSet<long> _mayComeTwice = [];

    /// <summary>For the last part of each id so far, the last revision that may still have it.</summary>
    private readonly Dictionary<string, long> _lastRevisionOfMark = [];

    /// <summary>How often the site has gone back. A worker drops the events that it has taken before.</summary>
    private int _setBacks;

    public Task SubscribeAsync()
    {
        var retries = string.Join(',', Enumerable.Repeat("\"1s\"", _retries));
        return sites.InsistAsync(
            site,
            "PUT",
            Path,
            $$"""
            {"table":"{{SharedHistory.Record}}","claimFor":"{{_claimTime.Seconds}}s","retries":[{{retries}}]}
            """
        );
    }

    /// <summary>Ends the pause with which a restored subscription begins.</summary>
    public Task ResumeAsync() => sites.InsistAsync(site, "POST", $"{Path}/resume", json: null);

    /// <summary>Replays the dead letters, or skips all unfinished events.</summary>
    public Task ReplayAsync() =>
        world.Chance(_skipChance) ? SendReplayAsync("""{"from":"now"}""") : ReplayLettersAsync();

    /// <summary>Takes events once. It may fail some of them, or vanish with all.</summary>
    public async Task WorkAsync()
    {
        var (start, setBacks) = (world.Now, _setBacks);
        var reply = await sites.SendAsync(site, "POST", $"{Path}/take?worker=w{start.Ticks}&most=5&wait=1s");
        if (setBacks != _setBacks || !reply.IsDone || reply.Json["events"]!.AsArray() is not { Count: > 0 } taken)
        {
            return;
        }

        List<(string Id, SharedWrite? Write)> events = [.. taken.Select(one => Judge(one!, start))];
        await world.DelayAsync(1, sites.IsQuiet ? 10 : 2000);
        if (setBacks != _setBacks || (!sites.IsQuiet && world.Chance(0.05)))
        {
            return;
        }

        var fails = events.ToLookup(_ => !sites.IsQuiet && world.Chance(_failureChance));
        var finished = fails[false].Select(one => one.Write).OfType<SharedWrite>().ToList();
        finished.ForEach(write => _doneAt.TryAdd(write, world.Now));
        foreach (var write in events.Select(one => one.Write).OfType<SharedWrite>())
        {
            _claimedUntil.Remove(write);
        }

        var done = string.Join(',', fails[false].Select(one => $"\"{one.Id}\""));
        var again = string.Join(',', fails[true].Select(one => $$"""{"id":"{{one.Id}}"}"""));
        var json = $$"""{"claim":{{reply.Json["claim"]}},"done":[{{done}}],"again":[{{again}}]}""";
        if ((await sites.SendAsync(site, "POST", $"{Path}/settle", json)).IsDone && setBacks == _setBacks)
        {
            finished.ForEach(write => _settledAt.TryAdd(write, world.Now));
            sites.SettlesWithDeltas += site.Nodes.Exists(HasDeltas) ? 1 : 0;
        }
    }

    /// <summary>Works until every write of this site was done, also those that are dead letters.</summary>
    public Task FinishAsync() =>
        world.UntilAsync(async () =>
        {
            if (ReadLetters().Count > 0)
            {
                await ReplayLettersAsync();
            }

            await WorkAsync();
            return FindUndone().FirstOrDefault() is { } open ? $"the subscription of {site} has skipped {open}" : null;
        });

    /// <summary>Notes that the site has gone back to a time. Events that were done later must come again.</summary>
    public void NoteSetBack(TimeSpan to)
    {
        _setBacks++;
        _ids.Clear();
        foreach (var (mark, last) in _lastRevisionOfMark.ToList())
        {
            _lastRevisionOfMark[mark] = Math.Min(last, site.Foremost.Store.Applied.Revision);
        }

        _claimedUntil.Clear();
        _settledAt.Clear();
        _mayComeTwice.UnionWith(ReadLetters());
        foreach (var (write, _) in _doneAt.Where(done => done.Value > to))
        {
            _doneAt.Remove(write);
        }
    }

    private static bool HasDeltas(SiteNode node)
    {
        using var rows = node.Store.Read();
        return rows.ProgressDeltasOf(Name).Any();
    }

    private Task<Reply> ReplayLettersAsync() => SendReplayAsync("""{"dead":true}""");

    private Task<Reply> SendReplayAsync(string json) => sites.SendAsync(site, "POST", $"{Path}/replay", json);

    /// <summary>The revisions of the dead letters.</summary>
    private HashSet<long> ReadLetters()
    {
        using var rows = site.Foremost.Store.Read();
        return [.. DeadLetters.Read(rows, Name).Select(letter => letter.Revision)];
    }

    /// <summary>The revision at which the subscription was created, or last replayed from "now".</summary>
    private long ReadStart()
    {
        using var rows = site.Foremost.Store.Read();
        return rows.Get(SystemTables.SubscriptionInfo, SubscriptionStart.KeyOf(Name), rows.Position.Revision)!.Revision;
    }

    /// <summary>The writes that must be delivered here, and that no worker has done.</summary>
    private IEnumerable<SharedWrite> FindUndone()
    {
        var start = ReadStart();
        return history
            .Rows.Where(row => row.Key.Table == SharedHistory.Record)
            .SelectMany(row => row.Value)
            .Where(write => write.Site == site && write.Revision > start && !_doneAt.ContainsKey(write));
    }

    private (string Id, SharedWrite? Write) Judge(JsonNode taken, TimeSpan start)
    {
        var id = (string)taken["id"]!;
        var revision = (long)taken["revision"]!;
        var mark = id.Split('-')[^1];
        _lastRevisionOfMark.TryAdd(mark, long.MaxValue);
        world.Require(
            revision <= _lastRevisionOfMark[mark],
            $"{site} gives a new event the id {id} of a lost revision"
        );
        var write = history
            .Of(SharedHistory.Record, (string)taken["key"]!)
            .Find(one => one.Site == site && one.Revision == revision);
        if (write is null)
        {
            // A site that went back gets its lost writes from the others. They may or may not be events again.
            world.Require(
                site.MayBeOfRecovery(revision),
                $"{site} delivers none of its writes: {taken.ToJsonString()}"
            );
            return (id, null);
        }

        world.Require(
            (string?)taken["after"]?["v"] == (write.IsDelete ? null : write.Mark),
            $"{site} delivers {taken.ToJsonString()} for {write}"
        );
        world.Require(_ids.TryAdd(write, id) || _ids[write] == id, $"{site} delivers under a second id: {write}");

        // A replay from "now" ends all claims, and its dead letters can be replayed at once.
        if (write.Revision > ReadStart() && !_mayComeTwice.Contains(revision))
        {
            world.Require(_claimedUntil.GetValueOrDefault(write) <= world.Now, $"two workers have {write}");
            world.Require(_settledAt.GetValueOrDefault(write, start) >= start, $"{site} delivers the settled {write}");
        }

        _claimedUntil[write] = start + _claimTime;
        var letters = ReadLetters();
        var before = FindUndone().Where(one => one.Key == write.Key && one.Revision < write.Revision);
        if (before.FirstOrDefault(one => !letters.Contains(one.Revision!.Value)) is { } earlier)
        {
            world.Fail($"{site} delivers {write.Mark}, but has skipped {earlier}");
        }

        return (id, write);
    }
}

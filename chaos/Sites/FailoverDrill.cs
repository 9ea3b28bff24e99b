using System.Collections.Concurrent;
using System.Text.Json;
using RaftCluster.Chaos.Checks;

namespace RaftCluster.Chaos.Sites;

/// <summary>
/// An operator who fails the first site over to the second and back, and clients who claim unique keys at all sites
/// meanwhile. The simulation runs this class too.
/// </summary>
/// <param name="sites">The names of the sites.</param>
/// <param name="send">Sends a request once.</param>
/// <param name="until">Repeats a step until it returns no obstacle, and ends the run if that takes too long.</param>
internal sealed class FailoverDrill(IReadOnlyList<string> sites, SendAsUser send, Func<Func<Task<string?>>, Task> until)
{
    private const string Table = "/v1/tables/names";
    private const string Queue = "/v1/subscriptions/names";
    private const int Standby = 0,
        Active = 1;
    private const int ClaimsOfKey = 4;

    private readonly ConcurrentQueue<(string Key, int Id)> _grants = new();
    private readonly ConcurrentDictionary<string, bool> _inDoubt = new();
    private readonly ConcurrentQueue<Violation> _violations = new();
    private readonly HashSet<(int Site, int Id)> _events = [];
    private volatile bool _isInDoubt;
    private int _claims;

    public int Grants => _grants.Count;

    private string Homes => $$"""{"":"{{sites[Standby]}}","1":"{{sites[Active]}}","2":"{{sites[Standby]}}"}""";

    public async Task PrepareAsync()
    {
        await InsistAsync(
            Standby,
            "PUT",
            Table,
            $$"""{"sites":["{{string.Join("\",\"", sites)}}"],"conflicts":"home","home":{{Homes}}}"""
        );
        for (var site = 0; site < sites.Count; site++)
        {
            await InsistAsync(site, "PUT", Queue, """{"table":"names","claimFor":"3s"}""");
        }
    }

    /// <summary>Tries to create a key that a few other clients want too.</summary>
    public async Task ClaimAsync(Random chance)
    {
        var id = Interlocked.Increment(ref _claims);
        var (key, wasInDoubt) = ($"{id / ClaimsOfKey % 3}-{id / ClaimsOfKey}", _isInDoubt);
        var row = $"\"table\":\"names\",\"key\":\"{key}\"";
        var claim = $$$"""{"if":[{{{{row}}},"exists":false}],"then":[{"op":"put",{{{row}}},"value":{"v":{{{id}}}}}]}""";
        var reply = await send(chance.Next(sites.Count), "POST", "/v1/txn", claim, session: null);
        if (wasInDoubt || _isInDoubt)
        {
            _inDoubt[key] = true;
        }

        if (reply.Status == 200 && JsonElement.Parse(reply.Body).GetProperty("succeeded").GetBoolean())
        {
            _grants.Enqueue((key, id));
        }
    }

    /// <summary>Sends either request, and goes away without waiting for its effect.</summary>
    public Task InterruptAsync(Random chance) =>
        send(Active, "POST", PathOf(chance.Next(2) == 0 ? "failover" : "failback"), body: null, session: null);

    /// <summary>Call this before the first site is cut off. Keys may be granted twice until it is a standby.</summary>
    public void BeginDoubt() => _isInDoubt = true;

    public async Task FailOverAsync(bool isForced)
    {
        await InsistAsync(Active, "POST", PathOf(isForced ? "failover?force=true" : "failover"));
        await AwaitPhaseAsync(Active, "standby", repeat: "failover");
    }

    /// <summary>Waits until the first site knows that it is a standby, and checks that it acts as one.</summary>
    public async Task AwaitStandbyAsync()
    {
        await AwaitPhaseAsync(Standby, "standby", repeat: "failover");
        _isInDoubt = false;
        var ready = await send(Standby, "GET", "/readyz?sites=true", body: null, session: null);
        Require(ready.Status != 200, Promise.Linearizable, sites[Standby], "a standby that is not ready", ready.Body);
    }

    public async Task FailBackAsync()
    {
        await InsistAsync(Active, "POST", PathOf("failback"));
        await AwaitPhaseAsync(Active, phase: null, repeat: "failback");
    }

    /// <summary>Checks the homes, each grant and its event, once the sites are idle and equal.</summary>
    public async Task<IReadOnlyCollection<Violation>> JudgeAsync()
    {
        for (var site = 0; site < sites.Count; site++)
        {
            var homes = (await InsistAsync(site, "GET", Table)).GetProperty("home").GetRawText();
            Require(homes == Homes, Promise.SitesAreEqual, sites[site], Homes, homes);
            await DrainAsync(site);
        }

        var delivered = _events.ToLookup(static one => one.Id);
        foreach (var ids in _grants.GroupBy(static grant => grant.Key, static grant => grant.Id))
        {
            var row = await InsistAsync(Standby, "GET", $"{Table}/rows/{ids.Key}?conflicts=true");
            var versions = row.GetProperty("versions").EnumerateArray().Select(SiteLoad.IdOf).ToList();
            var (subject, shown) = ($"names/{ids.Key}", string.Join(' ', versions));
            Require(
                versions.Count == 1 || _inDoubt.ContainsKey(ids.Key),
                Promise.Linearizable,
                subject,
                "one owner",
                shown
            );
            foreach (var id in ids)
            {
                var events = delivered[id].Count();
                Require(versions.Contains(id), Promise.NothingAcknowledgedIsLost, subject, $"the grant {id}", shown);
                Require(
                    events == 1,
                    Promise.SubscriptionsDeliver,
                    subject,
                    $"the event of {id} at one site",
                    $"it at {events}"
                );
            }
        }

        return _violations;
    }

    private Task DrainAsync(int site) =>
        until(async () =>
        {
            var taken = await InsistAsync(site, "POST", $"{Queue}/take?most=1000");
            if (taken.GetProperty("events").EnumerateArray().ToList() is { Count: > 0 } events)
            {
                _events.UnionWith(events.Select(one => (site, one.GetProperty("after").GetProperty("v").GetInt32())));
                var ids = string.Join(',', events.Select(static one => one.GetProperty("id").GetRawText()));
                _ = await send(
                    site,
                    "POST",
                    $"{Queue}/settle",
                    $$"""{"claim":{{taken.GetProperty("claim")}},"done":[{{ids}}]}""",
                    session: null
                );
            }

            var lag = (await InsistAsync(site, "GET", Queue)).GetProperty("lag");
            return lag.GetProperty("revisions").GetInt64() == 0
                ? null
                : $"the queue at {sites[site]} has the lag {lag}";
        });

    /// <summary>
    /// An interrupted request may arrive late and reverse the command, so the operator then repeats it.
    /// </summary>
    private Task AwaitPhaseAsync(int site, string? phase, string repeat) =>
        until(async () =>
        {
            var failovers = (await InsistAsync(site, "GET", "/v1/sites")).GetProperty("failovers");
            var current = failovers.GetArrayLength() == 0 ? null : failovers[0].GetProperty("phase").GetString();
            if (current != phase && current is null or "standby")
            {
                _ = await send(Active, "POST", PathOf(repeat), body: null, session: null);
            }

            return current == phase ? null : $"the {repeat} does not end: {sites[site]} shows {failovers}";
        });

    private async Task<JsonElement> InsistAsync(int site, string method, string target, string? body = null)
    {
        UserReply reply = null!;
        await until(async () =>
            (reply = await send(site, method, target, body, session: null)).Status is 200 or 201
                ? null
                : $"{method} {target} at {sites[site]} gets {reply.Status} {reply.Body}"
        );
        return JsonElement.Parse(reply.Body);
    }

    private string PathOf(string action) => $"/v1/sites/{sites[Standby]}/{action}";

    private void Require(bool holds, Promise promise, string subject, string expected, string found)
    {
        if (!holds)
        {
            _violations.Enqueue(new(promise, subject, expected, found));
        }
    }
}

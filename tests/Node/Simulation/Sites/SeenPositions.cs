using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>
/// The readers and devices of one site. They keep session tokens and page tokens while the site goes back, and present
/// them later. The site must reject exactly those that have seen a lost revision.
/// </summary>
internal sealed class SeenPositions(LinkedSites sites, SimulatedSite site)
{
    private const string Page = $"/v1/tables/{SharedHistory.Marks}/rows?limit=1";

    private readonly World _world = sites.World;
    private readonly List<Seen> _seen = [];
    private int _setBacks;

    /// <summary>How many requests with a lost position were rejected.</summary>
    public int Rejected { get; private set; }

    /// <summary>Notes that the site has gone back to a revision. A restore keeps no token valid.</summary>
    public void NoteSetBack(long revision, bool isRestore)
    {
        _setBacks++;
        _seen.ForEach(seen => seen.IsLost |= isRestore || seen.Revision > revision);
    }

    public Task SendOneAsync() => _seen.Count == 0 || _world.Chance(0.4) ? ReadAsync() : PresentAsync();

    private async Task ReadAsync()
    {
        var setBacks = _setBacks;
        var reply = await sites.SendAsync(site, "GET", Page);
        if (reply.IsDone && setBacks == _setBacks)
        {
            _world.Require(SessionToken.TryParse(reply.Session, out var token), $"{site} sends no session token");
            _seen.Add(new Seen(token.Revision, reply.Session!, (string?)reply.Json["next"]));
        }
    }

    private async Task PresentAsync()
    {
        var (seen, setBacks) = (_world.Pick(_seen), _setBacks);
        var wasLost = seen.IsLost;

        // A device downloads from the feed and uploads writes, both with the newest token that it has.
        (string Method, string Target, string? Json, string? Session)[] requests =
        [
            ("GET", Page, null, seen.Session),
            ("GET", $"/v1/changes?from={seen.Revision + 1}&table=kv&wait=0s", null, seen.Session),
            ("PUT", "/v1/kv/upload", "1", seen.Session),
            ("GET", $"{Page}&after={seen.NextPage}", null, null),
        ];
        var (method, target, json, session) = _world.Pick(seen.NextPage is null ? requests[..^1] : requests);
        var reply = await sites.SendAsync(site, method, target, json, session: session, mayBeMalformed: true);
        if (setBacks == _setBacks)
        {
            var what = $"{method} {target} at {site}, with a token of revision {seen.Revision}";
            _world.Require(!wasLost || !reply.IsDone, $"{what} that is lost, is served");
            _world.Require(wasLost || reply.Status != 400, $"{what} that is valid, gets {reply}");
            Rejected += reply.Status == 400 ? 1 : 0;
        }
    }

    private sealed record Seen(long Revision, string Session, string? NextPage)
    {
        public bool IsLost { get; set; }
    }
}

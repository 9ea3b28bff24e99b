using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Sites;

/// <summary>Runs the <see cref="MovingUsers"/> against real sites.</summary>
internal sealed class SiteUsers
{
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(30);

    private readonly MovingUser[] _users = [new("ada"), new("ben"), new("cleo"), new("dan") { OnlyReads = true }];
    private readonly IReadOnlyList<Site> _sites;
    private readonly MovingUsers _load;

    public SiteUsers(IReadOnlyList<Site> sites)
    {
        _sites = sites;
        _load = new MovingUsers(SiteLoad.Marks, sites.Count, SendAsync) { IsInDoubt = () => IsInDoubt };
    }

    /// <summary>Set before a site loses writes. Until that act is judged, users need only be served again.</summary>
    public bool IsInDoubt { get; set; }

    public int ReadsAfterMoves => _load.ReadsAfterMoves;

    /// <summary>One step for each user, which a client repeats.</summary>
    public IEnumerable<Func<Random, Task>> Steps =>
        _users.Select(user => (Func<Random, Task>)(chance => _load.StepAsync(user, chance)));

    /// <summary>Checks that each idle site serves each user, whatever her token names.</summary>
    /// <returns>The violations, also those of the users' earlier reads.</returns>
    public async Task<List<Violation>> JudgeAsync()
    {
        var stuck = new List<Violation>();
        foreach (var site in Enumerable.Range(0, _sites.Count).Where(site => _sites[site].Nodes.Count > 0))
        {
            foreach (var user in _users)
            {
                if (!await Until.IsAsync(_bound, () => _load.ReadAsync(user, site, "linearizable")))
                {
                    var subject = $"{user.Name} at {_sites[site].Name}";
                    stuck.Add(new(Promise.SessionsGoForward, subject, "a response", $"none for {user.Session}"));
                }
            }
        }

        if (IsInDoubt)
        {
            _load.Forgive();
            IsInDoubt = false;
        }

        return [.. _load.Violations, .. stuck];
    }

    public async Task<UserReply> SendAsync(int site, string method, string target, string? body, string? session)
    {
        (string, string)[] headers = session is null ? [] : [("Raft-Session", session)];
        return (await _sites[site].SendAsync(method, target, body, headers)).Http is { } answer
            ? new UserReply(answer.Status, answer.Text, answer.Headers.GetValueOrDefault("Raft-Session"))
            : new UserReply(0, "", null);
    }
}

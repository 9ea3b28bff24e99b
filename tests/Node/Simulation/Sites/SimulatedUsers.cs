using RaftCluster.Chaos.Sites;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>Runs the <see cref="MovingUsers"/> of <c>chaos</c> against simulated sites.</summary>
internal sealed class SimulatedUsers
{
    private readonly MovingUser[] _users = [new("ada"), new("ben"), new("cleo") { OnlyReads = true }];
    private readonly LinkedSites _sites;
    private readonly MovingUsers _load;

    public SimulatedUsers(LinkedSites sites, Func<bool> isInDoubt)
    {
        _sites = sites;
        _load = new MovingUsers(SharedHistory.Marks, sites.All.Count, SendAsync) { IsInDoubt = isInDoubt };
    }

    public int ReadsAfterMoves => _load.ReadsAfterMoves;

    public void Start()
    {
        foreach (var user in _users)
        {
            _sites.World.Start(() => _sites.RepeatAsync(maxPauseMs: 2000, () => StepAsync(user)));
        }
    }

    /// <summary>Requires that each quiet site serves each user, whatever her token names.</summary>
    public async Task SettleAsync()
    {
        foreach (var (user, site) in _users.SelectMany(user => _sites.All.Select((_, site) => (user, site))))
        {
            await _sites.World.UntilAsync(async () =>
                await _load.ReadAsync(user, site, "linearizable") ? null : $"{_sites.All[site]} does not serve {user}"
            );
            RequireNoViolation();
        }

        if (_load.IsInDoubt())
        {
            _load.Forgive();
        }
    }

    /// <summary>She makes a few requests in a row, as for one web page, so that they race with the links.</summary>
    private async Task StepAsync(MovingUser user)
    {
        for (var request = 0; request < 3; request++)
        {
            await _load.StepAsync(user, _sites.World.Random);
            RequireNoViolation();
        }
    }

    private void RequireNoViolation()
    {
        if (_load.Violations.FirstOrDefault() is { } violation)
        {
            _sites.World.Fail(violation.ToString());
        }
    }

    private async Task<UserReply> SendAsync(int site, string method, string target, string? body, string? session)
    {
        var reply = await _sites.SendAsync(
            _sites.All[site],
            method,
            target,
            body,
            session: session,
            mayBeMalformed: true
        );
        return new UserReply(reply.Status, reply.Text, reply.Session);
    }
}

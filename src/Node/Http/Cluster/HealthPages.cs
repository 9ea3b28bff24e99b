using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Operations.Supervision;

namespace RaftCluster.Node.Http;

/// <summary><c>GET /livez</c> and <c>/readyz</c>: whether the process works, and whether it can serve.</summary>
internal static class HealthPages
{
    public const string Sites = "sites";

    private const string Leaderless = "leaderless";
    private const string Redundant = "redundant";
    private const string Revocation = "revocation";
    private const string Speed = "speed";
    private const string Strict = "strict";

    private static readonly TimeSpan _confirmTimeout = TimeSpan.FromMilliseconds(250);

    /// <summary>Handles <c>GET /livez</c>.</summary>
    public static ValueTask RespondWithLiveAsync(Call call) =>
        RespondAsync(call, "livez", static _ => new([new Check("process", Error: null)]));

    /// <summary>Handles <c>GET /readyz</c>.</summary>
    public static ValueTask RespondWithReadyAsync(Call call)
    {
        // With ?leaderless, only the checks run that tables without a leader need.
        var ofSites = call.Query.TakeFlag(Sites, out var withSites);
        var ofSpeed = call.Query.TakeFlag(Speed, out var withSpeed);
        var ofStrict = call.Query.TakeFlag(Strict, out var isStrict);
        var ofRedundant = call.Query.TakeFlag(Redundant, out var withRedundancy);
        var ofLeaderless = call.Query.TakeFlag(Leaderless, out var leaderless);
        if ((ofLeaderless ?? ofSites ?? ofSpeed ?? ofStrict ?? ofRedundant) is { } problem)
        {
            return call.RejectAsync(problem);
        }

        // The check "store" writes to the disk and syncs. Waiting clients probe often, so they can exclude it.
        var health = call.Api.Health;
        return RespondAsync(
            call,
            "readyz",
            async excluded =>
            {
                TimeSpan? maxStaleness = call.Options.HasStalenessParameter ? call.Options.MaxStaleness : null;
                if (!leaderless && health.IsStale(maxStaleness))
                {
                    // The staleness is an upper bound, which also grows while nothing is written.
                    using var deadline = Deadline.Start(_confirmTimeout, call.Api);
                    _ = await ReadAdmission.CatchUpAsync(call, deadline);
                }

                var probesDisk = !excluded.Contains("store");
                var checks = leaderless
                    ? health.LeaderlessChecks(probesDisk)
                    : health.Checks(probesDisk, maxStaleness, isStrict);
                if (leaderless && call.Api.Authenticator is not null && !excluded.Contains(Revocation))
                {
                    checks = [.. checks, new(Revocation, await call.Api.AccessProof.WhyNotReadyAsync())];
                }

                if (withSpeed)
                {
                    const string Why =
                        "this node's disk has recently been much slower than those of a majority of the nodes";
                    checks = [.. checks, new(Speed, call.Api.Consensus.IsSlow ? Why : null)];
                }

                if (withRedundancy && !excluded.Contains(Redundant))
                {
                    checks = [.. checks, new(Redundant, await ClusterRedundancy.WhyNotAsync(call))];
                }

                return withSites
                    ?
                    [
                        .. checks,
                        await call.Api.SharedRows.CheckLinksAsync(call, asksLeader: !excluded.Contains("leader")),
                    ]
                    : checks;
            },
            Leaderless,
            Redundant,
            Sites,
            Speed,
            Strict
        );
    }

    /// <summary>
    /// Runs the checks, given the names in <c>?exclude</c>, and responds with a line for each failed one, or with
    /// <c>?verbose</c> for all. <paramref name="otherParameters"/> are query parameters that the caller has read.
    /// </summary>
    private static async ValueTask RespondAsync(
        Call call,
        string name,
        Func<List<string>, ValueTask<Check[]>> runChecks,
        params string[] otherParameters
    )
    {
        // etcd's probes call the check of the leader "linearizable_read".
        var excluded = call
            .Query.TakeAll("exclude")
            .Select(static check => check == "linearizable_read" ? "leader" : check)
            .ToList();
        var problem =
            call.Query.TakeFlag("verbose", out var verbose)
            ?? call.Query.RejectUnknown(["verbose", "exclude", .. otherParameters]);
        if (problem is not null)
        {
            await call.RejectAsync(problem);
            return;
        }

        var checks = Array.FindAll(await runChecks(excluded), check => !excluded.Contains(check.Name));
        var failed = Array.Exists(checks, check => check.Error is not null);
        var text = new StringBuilder();
        foreach (var check in checks)
        {
            if (check.Error is not null)
            {
                text.Append("[-]").Append(check.Name).Append(": ").Append(check.Error).Append('\n');
            }
            else if (verbose)
            {
                text.Append("[+]").Append(check.Name).Append(": ok\n");
            }
        }

        var passedLine = verbose ? $"{name} passed\n" : "ok\n";
        text.Append(failed ? $"{name} failed\n" : passedLine);
        call.SetHeaders(
            failed ? StatusCodes.Status503ServiceUnavailable : StatusCodes.Status200OK,
            call.Api.Store.Applied.Revision
        );
        call.Response.ContentType = "text/plain; charset=utf-8";
        CacheHeaders.ForbidStoring(call.Response);
        if (failed)
        {
            call.Response.Headers.RetryAfter = "1";
        }

        await call.EndAsync(Encoding.UTF8.GetBytes(text.ToString()));
    }
}

using System.Text.RegularExpressions;
using Google.Protobuf.Reflection;

namespace RaftCluster.Tests.EndToEnd.Sweep;

/// <summary>
/// Takes the fields of <c>openapi.json</c> and of etcd's messages to their limits. A node may reject any request, but
/// must not exit, log an error, respond with 500, or store something that stops a link, a backup or a restart.
/// </summary>
public sealed partial class SweepTests
{
    /// <summary>How often a long sweep runs each scenario before it takes the next seed and new nodes.</summary>
    private const int Rounds = 20;

    private readonly OrderedDictionary<string, List<List<Step>>> _scenarios = Scenarios.Read();
    private readonly Search _search = new();
    private readonly HashSet<string> _dealt = [];
    private readonly List<Step> _accepted = [];
    private int _requests;
    private int _steps;

    private IEnumerable<Step> Steps => _scenarios.Values.SelectMany(steps => steps).SelectMany(steps => steps);

    private IEnumerable<Call> Calls => Steps.Select(step => step.Call).Distinct().Select(Call.Named);

    [Fact(Timeout = 0), Essential]
    public async Task Input_at_its_limits_fails_no_check()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "processes are killed with Linux's signals");
        for (var seed = Search.Seed; seed == Search.Seed || _search.HasTimeLeft; seed++)
        {
            await SweepAsync(seed);
            _search.Print(
                $"seed {seed} is done. So far: {_requests} requests, {_accepted.Count} of {_steps} steps accepted, "
                    + $"{_dealt.Count} of {Calls.Sum(call => call.Shape.Paths().Count())} fields"
            );
        }

        // A step that is always rejected hides the faults behind it.
        _search.Print($"never accepted:{string.Concat(Steps.Except(_accepted).Select(step => $"\n    {step}"))}");
        _search.AssertNothingFound();
        Assert.True(
            _accepted.Count > _steps / 3,
            $"the scenarios are outdated: {_accepted.Count} of {_steps} steps were accepted"
        );
    }

    [Fact]
    public void Scenarios_have_every_request_of_etcd_that_has_fields()
    {
        var sent = Calls.OfType<EtcdCall>().Select(call => call.Request).ToList();
        var nested = sent.SelectMany(message => message.Fields.InDeclarationOrder())
            .Where(member => member.FieldType == FieldType.Message)
            .Select(member => member.MessageType);

        Assert.All(
            EtcdCall
                .Messages.Except([.. sent, .. nested])
                .Where(message => message.Fields.InDeclarationOrder().Count > 0),
            message => Assert.DoesNotMatch("Request$", message.Name)
        );
    }

    private async Task SweepAsync(int seed)
    {
        // Three nodes also forward requests, and compare their states.
        await using var sites = await SweptSites.StartAsync(nodes: seed % 2 == 0 ? 3 : 1);
        await sites.LinkAsync();
        var (seeds, fields) = (new Random(seed), new FieldDeck());
        var place = "";
        List<string> transcript = [];
        var failure = await Record.ExceptionAsync(async () =>
        {
            for (var at = 0; at < _scenarios.Count * (_search.HasTimeLeft ? Rounds : 1); at++)
            {
                var (name, steps) = _scenarios.GetAt(at % _scenarios.Count);
                var run = new ScenarioRun(sites, fields, new Random(seeds.Next()), at);
                (place, transcript) = ($"run {at} ({name})", run.Transcript);
                _accepted.AddRange(await run.RunAsync(steps));
                _steps += steps.Count;
                _requests += transcript.Count;
                var haveSurvived = sites.AreUp;
                run.Faults.ForEach(Report);
                (await sites.TakeFailuresAsync()).ForEach(Report);
                if (!haveSurvived)
                {
                    await sites.ReviveAsync();
                }
            }

            (place, transcript) = ("backup and restart", []);
            await sites.BackUpAndRestartAsync();
        });
        (await sites.TakeFailuresAsync()).ForEach(Report);
        if (failure is not null && sites.AreUp)
        {
            Report($"{failure}");
        }

        _dealt.UnionWith(fields.Dealt);

        void Report(string finding)
        {
            // Messages quote the input, so the top of the stack tells causes apart where there is one.
            var frames = string.Concat(Frame().Matches(finding).Take(5));
            _search.Report(
                frames.Length > 0 ? frames : finding[..Math.Min(finding.Length, 100)],
                () => $"seed {seed}, {place}: {finding}\n    {string.Join("\n    ", transcript)}"
            );
        }
    }

    [GeneratedRegex(@"at RaftCluster\.[\w.]+")]
    private static partial Regex Frame();
}

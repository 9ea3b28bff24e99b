using System.Diagnostics;

namespace RaftCluster.Tests.Node.Fuzzing;

/// <summary>
/// Feeds each of our parsers mutations of valid input. A long search keeps the inputs that reach new branches, and
/// mutates those too. The quick one does without, because instrumenting takes seconds.
/// </summary>
public sealed class FuzzTests
{
    private const int QuickExecutions = 2000;

    [Fact(Timeout = 0)]
    public void Numbers_compare_add_and_sort_alike() => Fuzz(TextParsers.Numbers);

    [Fact(Timeout = 0)]
    public void Filters_are_rejected_or_judge_any_row() => Fuzz(TextParsers.Filters);

    [Fact(Timeout = 0)]
    public void Csv_is_rejected_or_becomes_json() => Fuzz(TextParsers.Csv);

    [Fact(Timeout = 0)]
    public void Tokens_are_rejected_or_survive_a_round_trip() => Fuzz(TextParsers.Tokens);

    [Fact(Timeout = 0)]
    public void Yjs_messages_are_rejected_or_can_be_cut_and_joined() => Fuzz(WireParsers.Yjs);

    [Fact(Timeout = 0)]
    public void Grpc_frames_mean_the_same_in_any_pieces() => Fuzz(WireParsers.Grpc);

    [Fact(Timeout = 0)]
    public void Pages_of_sites_are_rejected_or_can_be_merged() => Fuzz(WireParsers.Pages);

    private static void Fuzz(Func<(byte[][] Samples, Action<byte[]> Check)> parser)
    {
        var search = new Search();
        using var coverage = search.Time is null ? null : new Coverage();
        var (samples, check) = coverage is null ? parser() : coverage.CallInstrumented(parser);
        var name = $"{parser.Method.Name}, seed {Search.Seed}";
        var processorTime = Environment.CpuUsage.TotalTime;
        List<byte[]> corpus = [.. samples];
        var mutator = new Mutator(new Random(Search.Seed), corpus);
        var executions = 0L;
        for (; executions < QuickExecutions || search.HasTimeLeft; executions++)
        {
            var input = executions < samples.Length ? samples[executions] : mutator.Next();
            var failure = Record.Exception(() => check(input));
            var isNew = coverage?.TakeNew() ?? false;
            if (failure is not null)
            {
                var callers = new StackTrace(failure).GetFrames().Take(6).Select(frame => frame.GetMethod()?.Name);
                search.Report(
                    $"{failure.GetType()} {string.Join(' ', callers)}",
                    () => $"{name}, input {Convert.ToBase64String(input)}\n{failure}"
                );
            }
            else if (isNew)
            {
                corpus.Add(input);
            }
        }

        search.Print(
            $"{name}: {executions} executions, {coverage?.Branches} branches, {corpus.Count} inputs kept, "
                + $"{(Environment.CpuUsage.TotalTime - processorTime).TotalSeconds:F0} processor seconds"
        );
        search.AssertNothingFound();
    }
}

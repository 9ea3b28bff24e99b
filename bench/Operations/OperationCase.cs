using System.Text.RegularExpressions;

namespace RaftCluster.Bench.Operations;

/// <summary>What a request is for. Each value is the character that marks its line.</summary>
internal enum StepKind
{
    Round = 0,
    Preparation = '+',
    UpToLimit = '?',
    Largest = '!',
    LeftOut = '-',
}

internal sealed record OperationStep(StepKind Kind, int Times, string Method, string Path, string Body);

/// <summary>A case of <c>operations.txt</c>, which explains the syntax.</summary>
/// <param name="Name">Its name, for <c>--only</c>.</param>
/// <param name="Divisor">A costly case gets the rounds divided by this.</param>
/// <param name="MaxKibibytes">What a node may write for a round; null for no limit.</param>
/// <param name="Steps">Its requests, in order.</param>
internal sealed partial record OperationCase(string Name, int Divisor, int? MaxKibibytes, List<OperationStep> Steps)
{
    public static List<OperationCase> ReadAll()
    {
        using var text = new StreamReader(typeof(OperationCase).Assembly.GetManifestResourceStream("operations.txt")!);
        List<OperationCase> cases = [];
        while (text.ReadLine() is { } line)
        {
            if (line is ['=', ..])
            {
                var parts = Heading().Match(line).Groups;
                int? maxKibibytes = parts[3].Success ? NumberOrOne(parts[3].Value) : null;
                cases.Add(new OperationCase(parts[1].Value, NumberOrOne(parts[2].Value), maxKibibytes, []));
            }
            else if (line is [not '#', ..])
            {
                var parts = Request().Match(line).Groups;
                var kind = parts[1].Success ? (StepKind)line[0] : StepKind.Round;
                cases[^1]
                    .Steps.Add(new(kind, NumberOrOne(parts[2].Value), parts[3].Value, parts[4].Value, parts[5].Value));
            }
        }

        return cases;
    }

    private static int NumberOrOne(string? text) => string.IsNullOrEmpty(text) ? 1 : int.Parse(text, provider: null);

    [GeneratedRegex(@"^= (\S+)(?: /(\d+))?(?: <(\d+))?$")]
    private static partial Regex Heading();

    [GeneratedRegex(@"^(?:([-+?!])(\d*) )?(\w+) (\S+) ?(.*)$")]
    private static partial Regex Request();
}

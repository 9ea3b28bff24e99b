namespace RaftCluster.Tests.EndToEnd.Sweep;

/// <summary>One line of <c>scenarios.txt</c>.</summary>
internal sealed record Step(string Call, string Fields, bool CleansUp);

/// <summary>Reads <c>scenarios.txt</c>, which explains its syntax.</summary>
internal static class Scenarios
{
    /// <summary>For each scenario, the alternatives for each of its steps.</summary>
    public static OrderedDictionary<string, List<List<Step>>> Read()
    {
        var sections = new OrderedDictionary<string, List<string>>();
        foreach (var line in File.ReadLines(Path.Combine(Repository.Root, "tests/EndToEnd/Sweep/scenarios.txt")))
        {
            if (line is ['=' or ':', ..])
            {
                sections.Add(line, []);
            }
            else if (line is [not '#', ..])
            {
                sections.Values.Last().Add(line);
            }
        }

        var scenarios = new OrderedDictionary<string, List<List<Step>>>(
            sections.Keys.Where(name => name[0] == '=').Select(name => KeyValuePair.Create(name[2..], StepsOf(name)))
        );
        var named = scenarios.Values.SelectMany(steps => steps).SelectMany(steps => steps).Select(step => step.Call);
        scenarios["other operations"] = [.. HttpCall.All.Keys.Except(named).Select(call => (List<Step>)[Parse(call)])];
        return scenarios;

        List<List<Step>> StepsOf(string section)
        {
            List<List<Step>> steps = [];
            foreach (var line in sections[section])
            {
                if (line[0] == '|')
                {
                    steps[^1].Add(Parse(line));
                }
                else
                {
                    steps.AddRange(
                        line[0] == '>'
                            ? StepsOf($":{line[1..]}")
                            :
                            [
                                [Parse(line)],
                            ]
                    );
                }
            }

            return steps;
        }
    }

    private static Step Parse(string line)
    {
        var words = line.TrimStart('|', '!', ' ').Split(' ', 2);
        return new Step(words[0], words.ElementAtOrDefault(1) ?? "{}", CleansUp: line[0] == '!');
    }
}

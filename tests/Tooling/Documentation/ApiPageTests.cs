using System.Reflection;
using System.Text.RegularExpressions;
using RaftCluster.Node.Api;
using RaftCluster.Node.Host;
using RaftCluster.Node.Http;

namespace RaftCluster.Tests.Documentation;

/// <summary>
/// <c>docs/reference/api.md</c> has every route, header and problem of the program, and an example of each.
/// </summary>
public sealed partial class ApiPageTests
{
    private static readonly Page _page = Page.Read("docs/reference/api.md");

    private static readonly string[] _routes =
    [
        .. from route in NodeFeatures.AllRoutes
        from verb in route.Verbs
        where verb.Verb != "HEAD"
        select $"{verb.Verb} {route.Path}",
    ];

    [Fact]
    public void Every_route_is_listed() =>
        Assert.Equal(
            _routes.Order(),
            _page
                .Rows()
                .Select(row => Route().Match(row[0]))
                .Where(route => route.Success)
                .Select(route => route.Groups[1].Value)
                .Order()
        );

    [Fact]
    public void Every_route_has_an_example()
    {
        var shown = new HashSet<string>();
        foreach (var block in _page.Blocks())
        {
            var variables = new Dictionary<string, string>();
            foreach (var (command, _, _) in block.Lines())
            {
                if (Assignment().Match(command) is { Success: true } assigned)
                {
                    variables[assigned.Groups[1].Value] = assigned.Groups[2].Value;
                    continue;
                }

                var typed = Variable()
                    .Replace(command, name => variables.GetValueOrDefault(name.Groups[1].Value, name.Value));
                var verb =
                    Verb().Match(typed) is { Success: true } stated ? stated.Groups[1].Value
                    : Body().IsMatch(typed) ? "POST"
                    : "GET";
                if (RouteOf(Path().Match(typed).Groups[1].Value) is { } path)
                {
                    shown.Add($"{verb} {path}");
                }
            }
        }

        Assert.Empty(_routes.Except(shown));
    }

    [Fact]
    public void Every_problem_is_listed_with_its_status_and_an_example()
    {
        var listed = _page.Rows().Where(row => row.Length == 4 && Code().IsMatch(row[0])).ToList();

        Assert.Equal(
            Enum.GetValues<ProblemCode>()
                .Select(code => (Code: $"`{HttpCodes.Text(code).Code}`", Status: $"{HttpCodes.StatusOf(code)}"))
                .Order(),
            listed.Select(row => (Code: row[0], Status: row[1])).Order()
        );
        Assert.All(listed, row => Assert.NotEmpty(row[2]));
    }

    [Fact]
    public void Every_header_is_listed_with_an_example()
    {
        // Those that nodes send each other are no client's.
        var names = typeof(HeaderNames)
            .GetFields(BindingFlags.Public | BindingFlags.Static)
            .Where(field =>
                field.Name
                    is not (
                        nameof(HeaderNames.Prefix)
                        or nameof(HeaderNames.ForwardedBy)
                        or nameof(HeaderNames.Attempt)
                        or nameof(HeaderNames.FromSite)
                        or nameof(HeaderNames.Caller)
                        or nameof(HeaderNames.Cost)
                        or nameof(HeaderNames.ForwardRejected)
                    )
            )
            .Select(field => (string)field.GetValue(null)!);
        var rows = _page.Rows().Where(row => row.Length == 3).ToList();

        Assert.All(
            names,
            name =>
                Assert.Contains(
                    rows,
                    row => row[0].Contains($"`{name}`", StringComparison.Ordinal) && row[2].StartsWith('`')
                )
        );
    }

    /// <summary>The route that a path is of: the one that says most of it word for word.</summary>
    private static string? RouteOf(string path) =>
        NodeFeatures
            .AllRoutes.Where(route => Regex.IsMatch(path, $"^{Parameter().Replace(Regex.Escape(route.Path), ".+")}$"))
            .MaxBy(route => Parameter().Replace(Regex.Escape(route.Path), "").Length)
            ?.Path;

    [GeneratedRegex("^`([A-Z]+ /[^`]*)`$")]
    private static partial Regex Route();

    [GeneratedRegex("^`[a-z-]+`$")]
    private static partial Regex Code();

    [GeneratedRegex(@"^(\w+)=(\S+)$")]
    private static partial Regex Assignment();

    [GeneratedRegex(@"\$(\w+)")]
    private static partial Regex Variable();

    [GeneratedRegex(@" -X ([A-Z]+) ")]
    private static partial Regex Verb();

    [GeneratedRegex(@" -d ")]
    private static partial Regex Body();

    [GeneratedRegex(@"http://127\.0\.0\.1:8\d+(/[^\s?""]*)""?(?:\?\S*)?$")]
    private static partial Regex Path();

    [GeneratedRegex(@"\\\{\w+}")]
    private static partial Regex Parameter();
}

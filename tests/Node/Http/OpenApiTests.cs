using System.Text.Json;
using RaftCluster.Node;
using RaftCluster.Node.Api;
using RaftCluster.Node.Host;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.OpenApi;

namespace RaftCluster.Tests.Node.Http;

/// <summary>The document says what the code does: no more, no less.</summary>
public sealed class OpenApiTests
{
    [Fact]
    public void It_has_every_route_and_verb_and_no_other()
    {
        var document = ApiDocument.Root;
        var written = document
            .GetProperty("paths")
            .EnumerateObject()
            .SelectMany(path =>
                path.Value.EnumerateObject()
                    .Where(verb => verb.Name != "parameters")
                    .Select(verb => $"{verb.Name.ToUpperInvariant()} {path.Name}")
            );
        var routed = NodeFeatures.AllRoutes.SelectMany(route =>
            route.Verbs.Select(verb => $"{verb.Verb} {route.Path}")
        );

        Assert.Equal(routed.Order(StringComparer.Ordinal), written.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void It_has_every_problem_and_no_other()
    {
        var document = ApiDocument.Root;
        var written = document
            .GetProperty("components")
            .GetProperty("schemas")
            .GetProperty("Problem")
            .GetProperty("properties")
            .GetProperty("code")
            .GetProperty("enum")
            .EnumerateArray()
            .Select(code => code.GetString()!);

        Assert.Equal(
            Enum.GetValues<ProblemCode>().Select(code => HttpCodes.Text(code).Code).Order(StringComparer.Ordinal),
            written.Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public void A_client_can_be_made_of_it_for_no_parameter_is_there_twice()
    {
        var document = ApiDocument.Root;
        foreach (var path in document.GetProperty("paths").EnumerateObject())
        {
            foreach (
                var place in path
                    .Value.EnumerateObject()
                    .Select(member =>
                        member.Name == "parameters" ? member.Value
                        : member.Value.TryGetProperty("parameters", out var own) ? own
                        : default
                    )
                    .Where(list => list.ValueKind == JsonValueKind.Array)
            )
            {
                var names = place
                    .EnumerateArray()
                    .Select(parameter => ApiDocument.Resolve(parameter))
                    .Select(parameter => $"{parameter.GetProperty("in")} {parameter.GetProperty("name")}")
                    .ToList();
                Assert.True(names.Distinct().Count() == names.Count, $"{path.Name}: {string.Join(", ", names)}");
            }
        }

        var operations = document
            .GetProperty("paths")
            .EnumerateObject()
            .SelectMany(path => path.Value.EnumerateObject())
            .Where(verb => verb.Name != "parameters")
            .Select(verb => verb.Value.GetProperty("operationId").GetString())
            .ToList();
        Assert.Equal(operations.Distinct().Count(), operations.Count);
        Assert.Equal(
            document
                .GetProperty("components")
                .GetProperty("schemas")
                .GetProperty("Problem")
                .GetProperty("properties")
                .GetProperty("code")
                .GetProperty("enum")
                .GetArrayLength(),
            Assert
                .Single(
                    document
                        .GetProperty("paths")
                        .GetProperty("/problems/{code}")
                        .GetProperty("parameters")
                        .EnumerateArray()
                )
                .GetProperty("schema")
                .GetProperty("enum")
                .GetArrayLength()
        );
    }

    [Fact]
    public void It_has_every_request_header_and_every_parameter_of_a_range()
    {
        var document = ApiDocument.Root;
        var headers = document
            .GetProperty("components")
            .GetProperty("parameters")
            .EnumerateObject()
            .Where(parameter => parameter.Value.GetProperty("in").GetString() == "header")
            .Select(parameter => parameter.Value.GetProperty("name").GetString()!);
        var range = document
            .GetProperty("paths")
            .GetProperty("/v1/kv")
            .GetProperty("get")
            .GetProperty("parameters")
            .EnumerateArray()
            .Select(parameter => ApiDocument.Resolve(parameter))
            .Where(parameter => parameter.GetProperty("in").GetString() == "query")
            .Select(parameter => parameter.GetProperty("name").GetString()!);

        Assert.Equal(RequestOptionNames.ClientHeaders, headers.Order(StringComparer.Ordinal));
        Assert.Equal(RangeParameters.Parameters.Order(StringComparer.Ordinal), range.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Every_reference_in_it_leads_somewhere()
    {
        var document = ApiDocument.Root;
        var references = new List<string>();
        Collect(document, references);

        Assert.NotEmpty(references);
        Assert.All(references, reference => ApiDocument.Find(reference));
    }

    [Fact]
    public void Every_answer_in_it_has_the_headers_that_every_answer_carries()
    {
        var document = ApiDocument.Root;
        foreach (var path in document.GetProperty("paths").EnumerateObject())
        {
            foreach (var verb in path.Value.EnumerateObject().Where(verb => verb.Name != "parameters"))
            {
                foreach (var answer in verb.Value.GetProperty("responses").EnumerateObject())
                {
                    var headers = ApiDocument.Resolve(answer.Value).GetProperty("headers");
                    Assert.True(
                        headers.TryGetProperty("Raft-Session", out _),
                        $"{verb.Name} {path.Name} {answer.Name}"
                    );
                }
            }
        }
    }

    [Fact]
    public async Task Page_that_a_problem_points_at_exists()
    {
        await using var node = await TestNode.LeaderAsync();
        foreach (var code in Enum.GetValues<ProblemCode>())
        {
            var answer = await node.GetAsync($"/problems/{HttpCodes.Text(code).Code}");

            Assert.Equal(
                (200, HttpCodes.StatusOf(code)),
                (answer.Status, answer.Json.GetProperty("status").GetInt32())
            );
        }
    }

    [Fact]
    public async Task Node_serves_what_the_command_prints()
    {
        await using var node = await TestNode.LeaderAsync();
        using var printed = new MemoryStream();

        var answer = await node.GetAsync("/openapi.json");

        Assert.Equal(0, OpenApiCommand.Run([], NodeFeatures.AllRoutes, printed, TextWriter.Null));
        Assert.Equal(printed.ToArray(), answer.Bytes);
        Assert.Equal(
            ("application/json", "3.1.0"),
            (answer["Content-Type"], answer.Json.GetProperty("openapi").GetString())
        );
    }

    [Fact]
    public void Command_with_an_argument_is_rejected()
    {
        using var error = new StringWriter();

        Assert.Equal(ExitCode.Usage, OpenApiCommand.Run(["api.json"], NodeFeatures.AllRoutes, Stream.Null, error));
        Assert.Contains("standard output", error.ToString(), StringComparison.Ordinal);
    }

    /// <summary>
    /// Generated clients depend on every word of the golden file: a change may add words, and takes none away.
    /// </summary>
    [Fact]
    public void Routes_parameters_and_statuses_are_those_that_clients_know()
    {
        var lines = ApiDocument
            .Operations.Select(operation =>
                string.Join(
                    " | ",
                    $"{operation.Path} {operation.Verb} {operation.Json.GetProperty("operationId")}",
                    string.Join(
                        ' ',
                        operation
                            .Json.GetProperty("parameters")
                            .EnumerateArray()
                            .Select(ApiDocument.Resolve)
                            .Select(parameter =>
                                $"{(parameter.GetProperty("in").ValueEquals("query") ? "?" : "")}{parameter.GetProperty("name")}"
                            )
                    ),
                    string.Join(
                        ' ',
                        operation.Json.GetProperty("responses").EnumerateObject().Select(response => response.Name)
                    )
                )
            )
            .Order(StringComparer.Ordinal)
            .ToArray();
        var golden = Path.Combine(Repository.Root, "tests/Node/Http/golden/endpoints.txt");
        if (Environment.GetEnvironmentVariable("RAFT_REWRITE_GOLDEN") == "1")
        {
            File.WriteAllLines(golden, lines);
        }

        Assert.Equal(File.ReadAllLines(golden), lines);
    }

    [Fact]
    public void Every_problem_is_named_by_some_operation()
    {
        var named = ApiDocument
            .Operations.SelectMany(operation => operation.Json.GetProperty("responses").EnumerateObject())
            .SelectMany(response => ApiDocument.CodesOf(response.Value));

        Assert.Empty(Enum.GetValues<ProblemCode>().Select(code => HttpCodes.Text(code).Code).Except(named));
    }

    [Fact]
    public void Description_that_does_not_fit_its_route_is_rejected()
    {
        var spec = new EndpointSpec("getThing", "A thing.") { Responses = [] };
        var limit = Parameter.InQuery("limit", Schema.Int, "The most things.");
        var twins = Schema.OneOf(Schema.Named("Thing", Schema.Int), Schema.Named("Thing", Schema.Text));

        Assert.Equal(
            "GET /things/{id}: its InPath parameters are not those of the path",
            Refusal("/things/{id}", spec)
        );
        Assert.Equal(
            "GET /things: a parameter is declared twice",
            Refusal("/things", spec with { Parameters = [limit, limit] })
        );
        Assert.Equal("HEAD /things: the id getThing is taken", Refusal("/things", spec with { HeadId = spec.Id }));
        Assert.Equal("two schemas are named Thing", Refusal("/things", spec with { Body = Body.Json(twins) }));

        static string Refusal(string path, EndpointSpec spec)
        {
            // Routes are numbered as they are made, and the real ones must come first.
            var handler = Routes.Changes.Verbs[0].Handler;
            return Assert
                .Throws<InvalidOperationException>(() =>
                    OpenApiDocument.Generate([new(path, RouteVerb.Get(handler, () => spec))])
                )
                .Message;
        }
    }

    [Theory]
    [InlineData("Cluster", "epoch", true, """{"type":"integer","minimum":1}""")]
    [InlineData("Cluster", "disk", false, """{"$ref":"#/components/schemas/Disk"}""")]
    [InlineData("Cluster", "leader", true, """{"oneOf":[{"$ref":"#/components/schemas/Leader"},{"type":"null"}]}""")]
    [InlineData("Cluster", "members", true, """{"type":"array","items":{"$ref":"#/components/schemas/Member"}}""")]
    [InlineData("Member", "role", true, """{"type":"string","enum":["voter","learner"]}""")]
    [InlineData("Member", "lag", true, """{"type":["integer","null"],"format":"int64"}""")]
    [InlineData(
        "ListedMember",
        "lag",
        false,
        """{"type":"integer","format":"int64","description":"How many entries it is behind the leader."}"""
    )]
    [InlineData(
        "Members",
        "id",
        false,
        """{"type":"number","description":"clusterId as an unsigned number of 64 bits, which JavaScript rounds."}"""
    )]
    public void Member_of_a_record_is_described_as_it_is_written(
        string name,
        string member,
        bool isRequired,
        string expected
    )
    {
        var schema = ApiDocument.Find($"#/components/schemas/{name}");

        Assert.Equal(expected, JsonSerializer.Serialize(schema.GetProperty("properties").GetProperty(member)));
        Assert.Equal(
            isRequired,
            schema.GetProperty("required").EnumerateArray().Any(required => required.ValueEquals(member))
        );
    }

    private static void Collect(JsonElement element, List<string> references)
    {
        if (element.ValueKind == JsonValueKind.Object)
        {
            foreach (var property in element.EnumerateObject())
            {
                if (property.Name == "$ref")
                {
                    references.Add(property.Value.GetString()!);
                }

                Collect(property.Value, references);
            }
        }
        else if (element.ValueKind == JsonValueKind.Array)
        {
            foreach (var item in element.EnumerateArray())
            {
                Collect(item, references);
            }
        }
    }
}

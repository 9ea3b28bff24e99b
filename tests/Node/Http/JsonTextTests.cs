using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Tests.Node.Http;

/// <summary>JSON that is long, or has many values.</summary>
public sealed class JsonTextTests
{
    [Theory]
    [InlineData(9, null)]
    [InlineData(8, ValidationErrorKind.TooLong)]
    public void Values_names_and_brackets_have_a_limit(int most, object? kind) =>
        Assert.Equal(kind, StrictJson.Check("""{"a":[{},1,",,,,[["]}"""u8, most)?.Kind);

    [Theory]
    [InlineData("""[{"a":1,"b":2},{"b":1,"a":2},[3],{"b":{"b":1}},{"b":1,"a":2}]""", null)]
    [InlineData("""[{"a":1,"b":2},{"b":1,"b":2}]""", "[1].b")]
    [InlineData("""[{"a":1,"b":2},{"a":[],"b":{},"\u0061":2}]""", "[1].a")]
    public void Repeated_name_counts_only_within_its_object(string json, string? path) =>
        Assert.Equal(path, StrictJson.Check(System.Text.Encoding.UTF8.GetBytes(json))?.Path);

    [Theory, Long]
    [InlineData("v")]
    [InlineData("é😀<\u007f")]
    [InlineData("""\ud83d\ude00\n\"\\é""")]
    public void Long_text_is_written_as_if_whole(string piece)
    {
        for (var shift = 0; shift < 8; shift++)
        {
            var text = new string('x', shift) + string.Concat(Enumerable.Repeat(piece, 70_000));
            using var value = JsonDocument.Parse($$"""{ "a\u0062": [1.50, null, {"c": "{{text}}"}], "d": "" }""");

            Assert.Equal(JsonText.Write(value.RootElement.WriteTo), JsonText.Of(value.RootElement));
        }
    }
}

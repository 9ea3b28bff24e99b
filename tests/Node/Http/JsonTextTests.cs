using System.Text.Json;
using RaftCluster.Node.Tables;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Long values are kept as the same bytes as short ones, although they are written in segments.</summary>
public sealed class JsonTextTests
{
    [Theory]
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

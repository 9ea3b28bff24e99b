namespace RaftCluster.Tests.Node.Http;

/// <summary>Whole definitions from an operator who means to drop or narrow columns.</summary>
internal static class Redefinitions
{
    /// <summary>Sends a definition. If it drops or narrows columns, sends it again with the table's revision.</summary>
    public static async Task<Answer> TryRedefineAsync(this TestNode node, string target, string definition)
    {
        const string Wait = "Raft-Wait: 60s";
        var answer = await node.SendAsync("PUT", target, definition, Wait);

        // A link to another site may store the definition again at any time.
        while (answer.Status == 412 || answer.Text.Contains("would drop or narrow", StringComparison.Ordinal))
        {
            var tag = (await node.GetAsync(target.Split('?')[0]))["ETag"];
            Assert.NotNull(tag);
            answer = await node.SendAsync("PUT", target, definition, Wait, $"If-Match: {tag}");
            Assert.DoesNotContain("would drop or narrow", answer.Text, StringComparison.Ordinal);
        }

        return answer;
    }

    /// <summary>Like <see cref="TryRedefineAsync"/>, for a definition that must be accepted.</summary>
    public static async Task RedefineAsync(this TestNode node, string target, string definition)
    {
        var answer = await node.TryRedefineAsync(target, definition);
        Assert.True(answer.Status is 200 or 201, answer.Text);
    }
}

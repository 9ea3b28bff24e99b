using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>A support bundle contains no secret that a log or an option shows.</summary>
public sealed class RedactionTests
{
    private const string Secret = "dXNlcjpzZWNyZXQ=";

    [Theory]
    [InlineData($"Authorization: Basic {Secret}")]
    [InlineData($"Authorization: Bearer {Secret}")]
    [InlineData($"\"authorization\":\"basic {Secret}\"")]
    [InlineData($"password={Secret}; user=ada")]
    [InlineData($"https://ada:{Secret}@example.com/")]
    [InlineData($"https://ada:a@{Secret}@example.com/")]
    [InlineData($"AWS_SECRET_ACCESS_KEY={Secret}")]
    [InlineData($"private_key=-----BEGIN PRIVATE KEY-----\n{Secret}\n-----END PRIVATE KEY-----")]
    public void Secret_is_hidden(string text)
    {
        var redacted = Redaction.Of(text);

        Assert.DoesNotContain(Secret, redacted, StringComparison.Ordinal);
        Assert.Contains(Redaction.Hidden, redacted, StringComparison.Ordinal);
    }
}

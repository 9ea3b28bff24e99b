namespace RaftCluster.Node.Api;

/// <summary>By what a request says who asks.</summary>
/// <param name="Authorization">Its header with a token; empty for none.</param>
/// <param name="Name">The token that its connection's certificate stands for; null for none.</param>
/// <param name="Doubt">Why the certificate stands for none; null without one.</param>
internal readonly record struct Credentials(string Authorization, string? Name = null, string? Doubt = null);

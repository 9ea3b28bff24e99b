using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Access;

/// <summary>What requests about tokens have in common.</summary>
internal static class TokenPath
{
    /// <summary>What their paths begin with.</summary>
    public const string Root = "/v1/tokens/";

    /// <summary>Reads a token's name from the path.</summary>
    /// <returns>What is wrong with it; null when nothing is.</returns>
    public static Problem? Read(Call call, out string name)
    {
        name = PercentEncoding.Decode(call.Target.Path.AsSpan(Root.Length)) is { } bytes ? Encoding.UTF8.GetString(bytes) : "";
        return NodeName.IsValid(name) ? null : Problem.Malformed("name", $"name is no name of a token: {NodeName.Form}");
    }

    /// <summary>Refuses what makes no sense for a token.</summary>
    public static Problem? RefuseTerms(RequestTerms terms) =>
        DeleteRange.Conditions(terms) is { } header
            ? Problem.Malformed(header, $"{header} is about a row; a token is made or revoked whatever was there")
            : terms.Durability == Durability.Leader
                ? Problem.Malformed(HeaderNames.Durability, "a token that may be lost again, or come back, is none: quorum or all")
                : null;

    /// <summary>There is no such token.</summary>
    public static Problem Absent(string name) => new(ProblemCode.Absent, $"there is no token '{name}'", "name");
}

/// <summary><c>DELETE /v1/tokens/{name}</c>: who shows the token is refused from then on.</summary>
internal sealed class TokenDelete(string name) : PlainWrite(EntryCodec.EncodeTransaction(new Transaction(
    [], [], [new Operation.Delete(SystemTables.Tokens, Encoding.UTF8.GetBytes(name))], [])))
{
    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call) =>
        (TokenPath.Read(call, out var name) ?? call.Query.RefuseRest() ?? TokenPath.RefuseTerms(call.Terms)) is { } problem
            ? call.RefuseAsync(problem)
            : Writes.AnswerAsync(call, new TokenDelete(name), body: default);

    /// <inheritdoc/>
    public override ValueTask ShowAsync(Call call, Outcome outcome) => outcome switch
    {
        Outcome.Transacted { Results: [OperationResult.Deleted { Existed: true }] } done => RowAnswers.DeletedAsync(call, done.Revision),
        Outcome.Transacted absent => call.RefuseAsync(TokenPath.Absent(name) with { Revision = absent.Revision }),
        _ => throw new InvariantException($"no answer for {outcome}"),
    };
}

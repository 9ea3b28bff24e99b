using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http;

/// <summary><c>GET /problems/{code}</c>: what a problem's <c>type</c> points at.</summary>
internal static class ProblemPage
{
    public const string Root = "/problems/";

    public static ValueTask RespondAsync(Call call)
    {
        if (call.Query.RejectUnknown() is { } problem)
        {
            return call.RejectAsync(problem);
        }

        var name = PercentEncoding.DecodeName(call.Target.Path.AsSpan(Root.Length));
        foreach (var code in Enum.GetValues<ProblemCode>())
        {
            var (text, title) = HttpCodes.Text(code);
            if (text == name)
            {
                call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
                var body = new ProblemTypeBody(text, HttpCodes.StatusOf(code), title);
                return call.EndJsonAsync(body, ResponseJson.Default.ProblemTypeBody);
            }
        }

        return call.RejectAsync(new Problem(ProblemCode.NoSuchResource, "there is no such problem code", "path"));
    }
}

[Described(Name = "ProblemType")]
internal sealed record ProblemTypeBody(string Code, int Status, string Title);

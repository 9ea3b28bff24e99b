namespace RaftCluster.Node.Api;

/// <summary>A parsed request, which knows the role that it needs and the keys that it touches.</summary>
internal interface IAuthorizable
{
    /// <summary>Says why a caller may not make this request; null when it may.</summary>
    Problem? Authorize(RequestContext request, Caller caller);
}
